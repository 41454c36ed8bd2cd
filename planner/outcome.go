package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/planner/internal/words"
)

// findRemedy forecasts a failing plan again with further concessions, so that only flags that work are advised.
func (m *Planner) findRemedy(p *object.Plan) error {
	rolls := func(c object.PlannedChange) bool { return c.Ref.Kind.Rolls() && c.Op() == object.OpUpdate }
	if !fails(p) || p.Restore != nil || !slices.ContainsFunc(p.Changes, rolls) {
		return nil
	}
	other := *p
	for _, c := range []object.Concessions{{StopFirst: true, SkipSteps: p.Concessions.SkipSteps}, {StopFirst: true, SkipSteps: true}} {
		if c == other.Concessions {
			continue
		}
		other.Forecast, other.Concessions = object.Forecast{}, c
		f, err := m.Forecast(&other)
		if err != nil {
			return err
		}
		if f.Outcome != OutcomeFailed || f.Waits {
			p.Remedy = "The new pods fit if ready pods may stop first. To allow that, plan again with " + strings.Join(c.Flags(), " ")
			if len(f.Unplaced) > 0 {
				p.Remedy += ", and apply with --allow-unplaced"
			}
			p.Remedy += "."
			return nil
		}
	}
	rev, ok := m.State.NewestRevision(p.Stack)
	isUnfinished := ok && !rev.Status.Phase.Final() && rev.Spec.Cause != object.CauseRevert && rev.Spec.Target == 0
	if isUnfinished && rev.Status.Reason != object.ReasonDataMoved {
		p.Remedy = fmt.Sprintf("Remove the cause and plan again. If it belongs to the unfinished revision %d, revert that first: berth rollout abort --stack %s", rev.Spec.Number, p.Stack)
	}
	return nil
}

// CheckPlacement returns an error if a plan would leave pods without a node, unless the request allows that.
func CheckPlacement(r *object.ApplyRequest) error {
	p, u := &r.Plan, r.Plan.Forecast.Unplaced
	if len(u) == 0 || r.AllowUnplaced {
		return nil
	}
	e := object.Errorf(object.CodeUnplaceable, object.Ref{}, "%s would fit on no node: %s", words.Counted(len(u), "pod"), u[0].Reason)
	if e.Hint = u[0].Advice() + ", or apply anyway with --allow-unplaced."; fails(p) {
		e.Hint = cmp.Or(p.Remedy, u[0].Advice()+", or leave the workload out of this change.")
	}
	return e
}

// CheckOutcome returns an error if the forecast of a plan fails, unless the request allows that. An undo, which has no
// approval, also fails if it leaves a service without pods.
func CheckOutcome(r *object.ApplyRequest) error {
	if p := &r.Plan; p.Cause == "undo" && !r.AllowFailure && slices.ContainsFunc(p.Forecast.Gaps, func(g object.Gap) bool { return g.Lasting }) {
		e := object.Errorf(object.CodeWouldFail, object.Ref{}, "the undo was not started, because a service or route would no longer reach the workload")
		e.Hint = fmt.Sprintf("To return the services together with the workload: berth rollback %d --stack %s\nTo undo only the workload, add --allow-failure.", p.Target, p.Stack)
		return e
	}
	if !fails(&r.Plan) || r.AllowFailure {
		return nil
	}
	e := object.Errorf(object.CodeWouldFail, object.Ref{}, "the rollout would fail, and was not started: %s", r.Plan.Forecast.Reason)
	e.Hint = cmp.Or(r.Plan.Remedy, "Remove the cause and plan again. If you expect the forecast to be wrong, start the rollout with --allow-failure.")
	return e
}

// fails reports whether the forecast of a plan ends with a failure, and not with a pause that a person can end.
func fails(p *object.Plan) bool { return p.Forecast.Outcome == OutcomeFailed && !p.Forecast.Waits }
