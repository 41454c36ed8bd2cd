// Package spare decides whether a workload can spare ready pods.
//
// Each stop has a Cause, and one table says which limits a cause respects. The limits are checked against a Census,
// which state.Snapshot takes. Controllers and the scheduler decide by the stored readiness. The leader then repeats the
// check with the nodes that have reported since, and commits the stop only if it passes again; see controller.StopGate.
package spare
