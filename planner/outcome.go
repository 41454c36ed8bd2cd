package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// findRemedy forecasts a failing plan again with --stop-first, so that only advice that works is given.
func (m *Planner) findRemedy(p *object.Plan) error {
	rolls := func(c object.PlannedChange) bool { return c.Ref.Kind.Rolls() && c.Op() == object.OpUpdate }
	if !fails(p) || p.Concessions.StopFirst || p.Restore != nil || !slices.ContainsFunc(p.Changes, rolls) {
		return nil
	}
	other := *p
	other.Forecast, other.Concessions.StopFirst = object.Forecast{}, true
	f, err := m.Forecast(&other)
	if err != nil || f.Outcome != OutcomeHealthy {
		return err
	}
	if p.Remedy = []string{"--stop-first"}; len(f.Unplaced) > 0 {
		p.Remedy = append(p.Remedy, "--allow-unplaced")
	}
	return nil
}

// warnOfDegraded names the workloads that a successful plan leaves degraded.
func (m *Planner) warnOfDegraded(p *object.Plan) {
	var list []string
	for _, x := range p.Forecast.Degraded {
		if m.Reads == nil || m.Reads(x.Workload) {
			list = append(list, fmt.Sprintf("%s will have %d of %s of its declared version ready", x.Workload.Address(), x.Ready, counted(x.Want, "pod")))
		}
	}
	if p.Forecast.Degraded = nil; len(list) > 0 {
		p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Workloads stay degraded", Detail: firstOf(list, "; ") + "."})
	}
}

// CheckPlacement returns an error if a plan would leave pods without a node, unless the request allows that.
func CheckPlacement(r *object.ApplyRequest) error {
	p, u := &r.Plan, r.Plan.Forecast.Unplaced
	if len(u) == 0 || r.AllowUnplaced {
		return nil
	}
	e := object.Errorf(object.CodeUnplaceable, object.Ref{}, "%s would fit on no node: %s", counted(len(u), "pod"), u[0].Reason)
	if e.Hint = u[0].Advice() + ", or apply anyway with --allow-unplaced."; fails(p) {
		e.Hint = adviceFor(p, u[0].Advice()+", or leave the workload out of this change.")
	}
	return e
}

// CheckOutcome returns an error if the forecast of a plan fails, unless the request allows that.
func CheckOutcome(r *object.ApplyRequest) error {
	if !fails(&r.Plan) || r.AllowFailure {
		return nil
	}
	e := object.Errorf(object.CodeWouldFail, object.Ref{}, "the rollout would fail, and was not started: %s", r.Plan.Forecast.Reason)
	e.Hint = adviceFor(&r.Plan, "Remove the cause and plan again. If you expect the forecast to be wrong, start the rollout with --allow-failure.")
	return e
}

// fails reports whether the forecast of a plan ends with a failure, and not with a pause that a person can end.
func fails(p *object.Plan) bool { return p.Forecast.Outcome == OutcomeFailed && !p.Forecast.Waits }

// adviceFor returns the hint for a plan whose forecast fails.
func adviceFor(p *object.Plan, general string) string {
	if len(p.Remedy) > 0 {
		return "The rollout succeeds if ready pods may stop before their replacements start. To allow that, plan and apply it with " + strings.Join(p.Remedy, " ") + "."
	}
	if taken := p.Effects.Supersedes; len(taken) > 0 {
		return fmt.Sprintf("%s If the cause belongs to the unfinished revision %d, revert that first: berth rollout abort --stack %s", general, taken[0].Number, taken[0].Stack)
	}
	return general
}
