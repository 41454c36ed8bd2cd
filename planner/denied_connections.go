package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/planner/internal/loss"
	"github.com/berthdev/berth/planner/internal/overlay"
)

// reviewDeniedConnections warns of the denied connections that a workload is configured to make, and marks those that
// only look like problems.
func (m *Planner) reviewDeniedConnections(p *object.Plan) {
	if len(p.Forecast.Reach) == 0 {
		return
	}
	after := overlay.Of(m.State, p)
	deniedPorts := map[[2]object.Ref]int{}
	for _, x := range p.Forecast.Reach {
		if !x.Allowed {
			deniedPorts[[2]object.Ref{x.From, x.To}]++
		}
	}
	readable := func(r object.Ref) bool { return after.Changed[r] != nil || m.reads(r) }
	var needed []string
	for i := range p.Forecast.Reach {
		x := &p.Forecast.Reach[i]
		caller, _ := after.Get(x.From).(object.Workload)
		service, _ := after.Get(x.To).(*object.Service)
		if x.Allowed || caller == nil || service == nil {
			continue
		}
		pods, _ := caller.Pods()
		isOwn := x.From.Namespace == x.To.Namespace && object.HasLabels(controller.PodLabels(caller), overlay.WithoutMember(service.Spec.Selector))
		isClosed := deniedPorts[[2]object.Ref{x.From, x.To}] >= len(service.Spec.Ports)
		switch {
		case isOwn:
			x.Unused = x.New && pods == 1
		case !loss.NamesService(m.State, caller, service):
			isJobOfModule := x.From.Kind == object.KindJob && strings.HasPrefix(caller.Head().Address, "module.")
			x.Unused = x.New && (x.From.Kind == object.KindStatefulSet || isJobOfModule) // one database seldom calls another
		case isClosed && readable(x.From) && readable(x.To):
			needed = append(needed, fmt.Sprintf("%s is configured to use %s, but %s", x.From.Address(), x.To.Address(), x.Because))
		}
	}
	if len(needed) > 0 {
		detail := firstOf(slices.Compact(needed), "; ") + ".\nGive the pods the labels that the network policy allows, or add a rule to it."
		p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Connections would be denied", Detail: detail})
	}
}
