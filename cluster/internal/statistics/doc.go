// Package statistics keeps a day of requests and resource usage for each workload and ingress, outside of Raft.
//
// The leader adds up the samples of the nodes, and writes one block for each minute to its disk. Only the process that
// has begun a block changes it, so the masters can copy each other's blocks without merging them. A minute with a change
// of the leader has two blocks, which queries add up.
package statistics
