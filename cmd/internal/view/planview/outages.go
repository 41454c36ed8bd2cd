package planview

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

const outageTitle = "The drain would cause an outage"

// outages prints the workloads that have too few ready pods once the drained node is shut down.
func (p *printer) outages(list object.DrainOutages) {
	if len(list) == 0 {
		return
	}
	p.Line()
	p.Line(p.Paint(display.Red, outageTitle), ", so it needs --allow-outage. With the node shut down:")
	for _, line := range outageLines(list) {
		p.Line("  ", line)
	}
}

func outageLines(list object.DrainOutages) (out []string) {
	for _, o := range list {
		out = append(out, o.String())
	}
	return out
}

// outageFindings returns one finding for each outage.
func outageFindings(plan *object.Plan) (out object.Diagnostics) {
	advice := DrainAdvice(plan)
	for _, o := range plan.Forecast.Outages {
		out = append(out, object.Diagnostic{Severity: object.SeverityError, Summary: outageTitle, Address: o.Workload.Address(), Detail: o.String() + ". " + advice})
	}
	return out
}

// DrainAdvice says what to do about the outages in the forecast of a drain. Unlike their own advice, it knows which
// pods stay with their volumes, so that room on other nodes would not help.
func DrainAdvice(plan *object.Plan) string {
	outages := plan.Forecast.Outages
	hasOtherCause := func(o object.DrainOutage) bool {
		stays := slices.ContainsFunc(plan.Forecast.Stays, func(x object.Placement) bool { return x.Workload == o.Workload })
		losesAllPods := !o.Workload.IsZero() && o.Ready == 0 && o.Handover == ""
		return !stays || !losesAllPods
	}
	leavesVolumes := plan.Operation != nil && !plan.Operation.MoveVolumes
	if !leavesVolumes || slices.ContainsFunc(outages, hasOtherCause) {
		return outages.Advice()
	}
	return "Local volumes keep these pods on the node. To move them with their data, add --move-volumes to berth node drain or berth plan drain. " +
		"To accept the outage, add --allow-outage to berth node drain or berth apply."
}
