package reach

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
)

// ClosedToNodes returns the services that programs on nodes can reach before a plan, but not after it. Add considers
// nodes only for ingresses and node ports.
func ClosedToNodes(v *state.Snapshot, p *object.Plan) (services []object.Ref) {
	after := overlay.Of(v, p)
	if !affectsReachability(after, p) {
		return nil
	}
	r := newReach(after, p)
	for target, is := range r.is.targets {
		was := r.placeBefore(target)
		if was == nil || is.deleted {
			continue
		}
		allowedBefore := r.was.evaluate(r.was.workloads[object.ReachNodes], was, target.protocol).Allowed
		allowedAfter := r.is.evaluate(r.is.workloads[object.ReachNodes], is, target.protocol).Allowed
		if allowedBefore && !allowedAfter {
			services = append(services, target.to)
		}
	}
	slices.SortFunc(services, object.Ref.Compare)
	return slices.Compact(services)
}
