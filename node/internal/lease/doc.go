// Package lease stops pods with stop_when_cut_off in time, whatever happens to the agent.
//
// The agent records the leases of such pods in a [Table], and renews them with each report that the masters accept.
// The guard is a separate process that reads the table and stops the containers whose lease has ended. It needs
// neither the agent nor containerd nor a disk.
//
// The masters replace a pod only after its lease and its grace period have ended. A lease that has ended is therefore
// never renewed: a later answer does not prove that the pod still belongs to this node.
package lease
