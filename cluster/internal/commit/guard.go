package commit

import (
	"context"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// checkGuards refuses a plan that violates one of its guards in the current state.
func (m *Committer) checkGuards(ctx context.Context, v *state.Snapshot, may *rights.View, req *object.ApplyRequest) error {
	p := &req.Plan
	f := &p.Forecast
	// An operation has no revision that holds it to its forecast.
	outdated := p.Operation != nil && v.Index() != p.Index
	preempts := v.Index() != p.Index && planner.MayPreempt(p)
	if outdated || preempts || (p.Guards.Foresee() || req.Guards.Foresee()) && !canReuse(v, f) {
		fresh, err := m.Forecast(ctx, v, p, m.Now().UTC())
		if err != nil {
			return err
		}
		f = &fresh
	}
	if err := object.Broken(append(breaches(v, may, p, f, p.Guards), breaches(v, may, p, f, req.Guards)...)); err != nil {
		return err
	}
	if e := planner.ExceedsPreemptions(p, f, may.ReadsObject); e != nil {
		return e
	}
	if !outdated {
		return nil
	}
	if e := planner.ExceedsForecast(p, f, may.ReadsObject); e != nil {
		return e
	}
	return nil
}

// canReuse reports whether guards and policies may be evaluated on the forecast of a sealed plan: nothing
// was written since, no step was left out for its author, and every release understands its outcome.
func canReuse(v *state.Snapshot, f *object.Forecast) bool {
	return v.Index() == f.Index && !f.Trimmed() && f.Outcome == planner.OutcomeHealthy
}

// breaches returns the guards that a plan breaks. Workloads that the client may not read count like
// all others, but are not named.
func breaches(v *state.Snapshot, may *rights.View, p *object.Plan, f *object.Forecast, g object.Guards) []object.Breach {
	if g.IsZero() {
		return nil
	}
	shown := *f
	shown.Reason, shown.Lowest = may.Reason(f.Reason), slices.Clone(f.Lowest)
	for i := range shown.Lowest {
		if w := &shown.Lowest[i].Workload; !may.ReadsObject(*w) {
			w.Name = "(unreadable)"
		}
	}
	return g.Check(p, &shown, countDeclared(v, p))
}

// countDeclared returns how many objects a plan's stacks declare.
func countDeclared(v *state.Snapshot, p *object.Plan) int {
	n := 0
	for _, stack := range p.Stacks() {
		for range v.Declared(state.OfStack(stack)) {
			n++
		}
	}
	return n
}
