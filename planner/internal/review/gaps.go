package review

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
	"github.com/berthdev/berth/planner/internal/words"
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
		if query.ResizeOf(c) < 0 && query.DesiredPods(c.After.Object) == 0 {
			stopped = append(stopped, c.Before.Object)
		}
	}
	return slices.DeleteFunc(slices.Clone(p.Forecast.Gaps), func(gap object.Gap) bool {
		service, _ := v.Get(gap.Ref)
		isBackend := func(workload object.Object) bool { return query.SelectsPodsOf(service, workload) }
		return gap.Lasting && slices.Contains(left, gap.Ref) && slices.ContainsFunc(stopped, isBackend)
	})
}

// warnOfGaps adds the gaps of a plan's forecast as a warning, which every format and every release shows.
func (rv *reviewer) warnOfGaps(v *state.Snapshot, p *object.Plan) {
	var list []string
	gaps := slices.DeleteFunc(unintendedGaps(v, p), func(g object.Gap) bool { return g.Switchover })
	for _, gap := range gaps {
		if rv.reads(gap.Ref) {
			list = append(list, gap.String())
		}
	}
	if hidden := len(gaps) - len(list); hidden > 0 {
		list = append(list, fmt.Sprintf("services or routes that you may not read would have no ready pod (%d)", hidden))
	}
	if len(list) > 0 {
		rv.add(object.Diagnostic{Summary: "Requests would fail", Detail: words.FirstOf(list, "; ") + "."})
	}
}
