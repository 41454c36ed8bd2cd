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

// warnOfLateDeletions names the services that a plan switches to pods whose policy it deletes only afterwards.
func (rv *reviewer) warnOfLateDeletions(v *state.Snapshot, p *object.Plan) {
	var list []string
	for _, service := range reach.ClosedUntilDeletions(v, p) {
		if rv.reads(service) {
			list = append(list, service.Address())
		}
	}
	if len(list) > 0 {
		detail := "A network policy that this plan deletes will deny connections to " + words.FirstOf(list, ", ") +
			" from the change of the selector until the deletions, which come last. To avoid that outage, delete the policy in an earlier apply."
		rv.add(object.Diagnostic{Summary: "Policy is deleted late", Detail: detail})
	}
}
