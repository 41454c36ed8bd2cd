package planner

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// unintendedGaps returns the gaps of a plan, except for services that it takes out of a route and scales to zero, as
// for a maintenance page. A route that keeps such a service has a gap of its own.
func unintendedGaps(v *state.Snapshot, p *object.Plan) []object.Gap {
	var left []object.Ref
	var stopped []object.Object
	for i := range p.Changes {
		c := &p.Changes[i]
		before, _ := c.Before.Object.(*object.Ingress)
		after, _ := c.After.Object.(*object.Ingress)
		left = append(left, before.ServicesGainedSince(after)...)
		if resizeOf(c) < 0 && query.DesiredPods(c.After.Object) == 0 {
			stopped = append(stopped, c.Before.Object)
		}
	}
	return slices.DeleteFunc(slices.Clone(p.Forecast.Gaps), func(gap object.Gap) bool {
		service, _ := v.Get(gap.Ref)
		isBackend := func(workload object.Object) bool { return selectsPodsOf(service, workload) }
		return gap.Lasting && slices.Contains(left, gap.Ref) && slices.ContainsFunc(stopped, isBackend)
	})
}
