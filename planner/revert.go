package planner

import (
	"fmt"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// forecastWithRevert returns the forecast of a plan and of its revert. Later forecasts of the plan leave the revert out.
func (m *Planner) forecastWithRevert(p *object.Plan) (object.Forecast, error) {
	p.Revert.Simulate = true
	defer func() { p.Revert = object.RevertOptions{} }()
	return m.Forecast(p)
}

// warnOfFailingRevert says why the revert of a plan would fail, and what helps.
func (m *Planner) warnOfFailingRevert(p *object.Plan) {
	revert := p.Forecast.Revert
	p.Forecast.Revert = object.RevertForecast{}
	if revert.Failure == "" {
		return
	}
	detail := "If this apply fails or is aborted, Berth could not restore the previous version: " + strings.TrimSuffix(revert.Failure, ".") + "."
	if revert.LacksCapacity {
		detail += "\nTo avoid that, add capacity first, or change fewer workloads at a time."
	} else {
		detail += "\nRemove that cause first, or plan with --on-failure pause and correct a failure with another apply."
	}
	p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Revert would fail", Detail: detail})
}

// announceRevertFloors names every workload of which the revert may stop a ready pod.
func (m *Planner) announceRevertFloors(p *object.Plan) {
	var list []string
	for _, a := range p.Forecast.Lowest {
		if a.RevertFloor > 0 && m.reads(a.Workload) {
			list = append(list, fmt.Sprintf("%s (down to %d ready)", a.Workload.Address(), a.RevertFloor))
		}
	}
	if len(list) == 0 {
		return
	}
	detail := "If this apply fails or is aborted, its revert may lack the capacity to start pods first. It then stops one ready pod at a time of " + strings.Join(list, ", ") + "." +
		"\nTo avoid that, add capacity. A disruption budget or --min-ready can forbid it, but the revert may then fail."
	p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Revert may stop ready pods", Detail: detail})
}
