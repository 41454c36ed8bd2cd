package state

import (
	"slices"

	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
)

// IsDrained reports whether a node exists and has a drain.
func (v *Snapshot) IsDrained(node string) bool {
	n, _ := Find[*object.Node](v, nodeRef(node))
	return factsOf(n).drained
}

// CanHandOver reports whether a set can spare its primary, and has a member outside drained nodes that can take the role.
func (v *Snapshot) CanHandOver(primary *object.Pod) bool {
	for p := range v.PodSet(primary.Owner).With(PodReady) {
		if node := v.factsFor(p); p.Spec.Node != primary.Spec.Node && !node.drained && !node.unheard {
			return v.Shortage(spare.Stop{Cause: spare.Handover, Pods: []*object.Pod{primary}}) == nil
		}
	}
	return false
}

// HandoversFrom returns the handovers that have not succeeded among the sets whose primary is on a drained node, or was
// stopped there.
func (v *Snapshot) HandoversFrom(node string) (open object.DrainOutages) {
	for set := range All[*object.StatefulSet](v, object.KindStatefulSet) {
		primary := v.PrimaryOf(set.Ref())
		concerned := set.Status.HandoverFrom(node) != nil || primary != nil && primary.Spec.Node == node
		if !concerned {
			continue
		}
		if state := v.handoverState(set, v.IsDrained); state != "" {
			open = append(open, object.DrainOutage{Workload: set.Ref(), Handover: state})
		}
	}
	return open
}

// handoverState returns why a set has no primary if some nodes are off. It returns "" if the set keeps its primary, or
// lacks one for a reason other than a drain.
func (v *Snapshot) handoverState(set *object.StatefulSet, off func(node string) bool) object.HandoverState {
	primary, begun := v.PrimaryOf(set.Ref()), set.Status.Handovers
	switch {
	case primary == nil && len(begun) == 0, primary != nil && !off(primary.Spec.Node):
		return ""
	case slices.ContainsFunc(begun, func(h object.Handover) bool { return !h.Over }):
		return object.HandoverPending
	case primary == nil, set.Status.HandoverFrom(primary.Spec.Node) != nil:
		return object.HandoverFailed
	case v.CanHandOver(primary):
		return object.HandoverPending
	}
	return object.HandoverImpossible
}
