package commit

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// startOrderSince is the format that brought object.RevisionSpec.Order.
const startOrderSince = 3

// recordStartOrder gives a plan that needed no start order the one of its current forecast. If capacity has become
// scarce since the plan was made, that forecast may come true only in its own order. It also replaces an order
// that a stateful set cannot follow any more.
func (m *Committer) recordStartOrder(w *write) {
	now := w.forecast
	if w.plan() == nil || now == nil || m.Cluster.Format() < startOrderSince {
		return
	}
	if planned := &w.plan().Forecast; len(planned.Order) > 0 && !reordersMembers(planned, now) {
		return
	}
	if now.Preemptions > 0 { // such an order depends on the victims in the plan, and those of older clients have none
		return
	}
	var first *object.Revision
	for i := range w.c.Changes {
		if rev, ok := w.c.Changes[i].Object.Object.(*object.Revision); ok {
			// There are no placements if the names of the pods depend on values that the forecast did not have.
			if first = cmp.Or(first, rev); len(rev.Spec.Placements) > 0 {
				first.Spec.Order = now.Order
			}
		}
	}
}

// reordersMembers reports whether a set would now stop its members in another order, because its primary role has moved.
func reordersMembers(planned, now *object.Forecast) bool {
	current := stoppedMembers(now)
	for set, members := range stoppedMembers(planned) {
		if len(members) == len(current[set]) && !slices.Equal(members, current[set]) {
			return true
		}
	}
	return false
}

func stoppedMembers(f *object.Forecast) map[object.Ref][]string {
	members := map[object.Ref][]string{}
	for i := range f.Steps {
		if s := &f.Steps[i]; s.Op == object.StepStop && s.Workload.Kind == object.KindStatefulSet {
			members[s.Workload] = append(members[s.Workload], s.Ref.Name)
		}
	}
	return members
}
