package object

// NodeMachine identifies the running machine that uses a node's certificate. No part of it comes from the machine's
// disk alone, so a copy of that disk has another one.
type NodeMachine struct {
	Address  string `json:"address,omitempty"`  // host:port that the agent advertises
	Source   string `json:"source,omitempty"`   // the host from which its requests arrive; the masters set it
	Boot     string `json:"boot,omitempty"`     // stays the same until the machine is rebooted
	Hardware string `json:"hardware,omitempty"` // the MAC address of its first network interface
}

// Reasons of errors with CodeConflict, for a machine that has the certificate of another one.
const (
	// ReasonIdentityInUse means that the other machine may still be running. The request can be repeated.
	ReasonIdentityInUse = "identity_in_use"
	// ReasonDuplicateIdentity means that the other machine is running, so this one has to stop.
	ReasonDuplicateIdentity = "duplicate_identity"
)
