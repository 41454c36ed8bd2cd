package review

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfExhaustedRanges warns if nodes wait for pod addresses.
func (rv *reviewer) warnOfExhaustedRanges(v *state.Snapshot, _ *object.Plan) {
	networkRef := object.Ref{Kind: object.KindNetwork, Name: object.NetworkName}
	if n, ok := state.Find[*object.Network](v, networkRef); ok && n.Status.Waiting > 0 {
		rv.warn(networkRef, "pods", "No pod ranges are left", "Nodes that cannot run pods because they have no pod addresses: %d. The pod range %s is fully allocated. Enlarge it, or remove nodes that are gone.", n.Status.Waiting, n.Spec.Pods)
	}
}
