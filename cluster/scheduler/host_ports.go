package scheduler

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// formerNode returns a node that fits and on which a rollout has found the host ports of a pod's workload, or -1.
// A member of a stateful set takes only its own.
func (k *kernel) formerNode(v *state.Snapshot, c *class, p *object.Pod) int32 {
	found := int32(-1)
	if len(c.shape.ports) == 0 {
		return found
	}
	w, ok := state.Find[object.Workload](v, v.WorkloadOf(p))
	if !ok {
		return found
	}
	r, rolls := w.Rollout()
	if !rolls || r.Status.Baseline == nil || r.Status.Phase == object.RolloutStable {
		return found
	}
	for name, ordinal := range r.Status.Baseline.HostPortNodes {
		if n := k.nodeIndex(name); n > found && (p.Owner.Kind != object.KindStatefulSet || ordinal == p.Spec.Ordinal) && k.total(c, n) != none {
			found = n
		}
	}
	return found
}
