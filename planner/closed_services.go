package planner

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/planner/internal/reach"
)

// warnOfClosedServices names the services that a plan closes to nodes, unless its reachability shows that it restricts them.
func (m *Planner) warnOfClosedServices(p *object.Plan) {
	if p.Forecast.ReachMore > 0 {
		return
	}
	var list []string
	for _, service := range reach.ClosedToNodes(m.State, p) {
		shown := slices.ContainsFunc(p.Forecast.Reach, func(x object.ReachChange) bool { return x.To == service && !x.Allowed })
		if !shown && m.reads(service) {
			list = append(list, service.Address())
		}
	}
	if len(list) > 0 {
		detail := "Network policies will deny connections from nodes to " + firstOf(list, ", ") + ". If programs on the nodes' network are clients, allow them with from { nodes = true }."
		p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Nodes lose access", Detail: detail})
	}
}
