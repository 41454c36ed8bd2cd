package review

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/reach"
	"github.com/berthdev/berth/planner/internal/words"
)

// warnOfClosedServices names the services that a plan closes to nodes, unless its reachability shows that it restricts them.
func (rv *reviewer) warnOfClosedServices(v *state.Snapshot, p *object.Plan) {
	if p.Forecast.ReachMore > 0 {
		return
	}
	var list []string
	for _, service := range reach.ClosedToNodes(v, p) {
		shown := slices.ContainsFunc(p.Forecast.Reach, func(x object.ReachChange) bool { return x.To == service && !x.Allowed })
		if !shown && rv.reads(service) {
			list = append(list, service.Address())
		}
	}
	if len(list) > 0 {
		detail := "Network policies will deny connections from nodes to " + words.FirstOf(list, ", ") + ". If programs on the nodes' network are clients, allow them with from { nodes = true }."
		rv.add(object.Diagnostic{Summary: "Nodes lose access", Detail: detail})
	}
}
