// Package claim decides which machine is a node when several have its certificate, as after a virtual machine was
// cloned. The state records the holder of each node's identity. Another machine can succeed it only when it has
// stopped reporting, and is a duplicate if it continues.
//
// This protects against accidents. A machine describes itself, so a stolen certificate has to be revoked instead.
package claim
