package planview

import (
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
	advice := plan.DrainAdvice()
	for _, o := range plan.Forecast.Outages {
		out = append(out, object.Diagnostic{Severity: object.SeverityError, Summary: outageTitle, Address: o.Workload.Address(), Detail: o.String() + ". " + advice})
	}
	return out
}
