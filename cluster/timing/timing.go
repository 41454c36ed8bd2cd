// Package timing has the timers by which masters, nodes and clients react to failures. They are derived from each
// other, because each one must leave time for the recovery that the previous one starts. They are listed
// in docs/reference/behavior/nodes.md.
package timing

import "time"

// Heartbeat is the longest time between two reports of a node.
const Heartbeat = 5 * time.Second

// These timers let nodes and clients leave a master.
const (
	// SecondTry is how long a node waits for the answer to a report before it also tries another master.
	SecondTry = Heartbeat * 3 / 10
	// MasterSilence is how long a master may stay silent before its clients move to another one.
	MasterSilence = Heartbeat * 4 / 5
	// StaleView is how long a node's view of the network may lag before the node is not ready. It leaves time to
	// move to another master twice.
	StaleView = 2 * MasterSilence
)

// These timers take traffic away from a node.
const (
	// Suspicion is how long a node may send no report before the other nodes avoid its pods. It leaves time for a
	// heartbeat that has to try a second master.
	Suspicion = Heartbeat + 2*SecondTry
	// PathFailure is the longest time in which a node notices that it cannot reach another node.
	PathFailure = Suspicion
	// HoldDown is how long a node that was unreachable must work before it gets traffic again. A link that flaps
	// faster than the node timeout therefore fails requests only once.
	HoldDown = NodeTimeout
	// LeaveWait is the longest time that a stopping pod waits for nodes that still send it traffic. By then, such a
	// node is not ready, and load balancers have had time to notice.
	LeaveWait = Heartbeat + StaleView + Heartbeat
)

// RequestHold is how long an ingress lets requests wait after a service has lost its last pod.
const RequestHold = 15 * time.Second

// These timers belong to the reboot of an ingress node.
const (
	// DrainDelay is the default for how long load balancers get to notice a change in a node's health check.
	DrainDelay = 3 * Heartbeat
	// BootWait is how long a node keeps the ports of ingresses closed after a boot, while it cannot be sure to answer
	// requests. It outlasts the loss of a master and a test of the paths.
	BootWait = MasterSilence + PathFailure
)

// These timers replace the pods of a node.
const (
	// NodeTimeout is the default for how long a node may send no report before it is lost.
	NodeTimeout = 6 * Heartbeat
	// MassSilenceFactor multiplies the node timeout while most nodes are silent.
	MassSilenceFactor = 10
	// BrokenNode is how long a node must be not ready before its pods that do not serve are replaced.
	BrokenNode = NodeTimeout / 2
)

// These timers belong to the lease of a pod with stop_when_cut_off.
const (
	// ShortestLease outlasts a heartbeat, the loss of a master and an election.
	ShortestLease = 3 * Heartbeat
	// LeaseMargin is how much later than its node the masters treat the pod as stopped.
	LeaseMargin = Heartbeat
)
