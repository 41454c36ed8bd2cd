// Package wireguard manages a node's WireGuard key, its device and the peers of that device. The device is the
// kernel's or, if the kernel has none, that of wireguard-go in a process of its own. Routes are not its job.
package wireguard
