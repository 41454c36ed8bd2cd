package commit

import (
	"cmp"

	"github.com/berthdev/berth/cluster/object"
)

// startOrderSince is the format that brought object.RevisionSpec.Order.
const startOrderSince = 3

// recordStartOrder gives a plan that needed no start order the one of its current forecast. If capacity has become
// scarce since the plan was made, that forecast may come true only in its own order.
func (m *Committer) recordStartOrder(w *write) {
	now := w.forecast
	if w.plan() == nil || len(w.plan().Forecast.Order) > 0 || now == nil || m.Cluster.Format() < startOrderSince {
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
