package commit

import (
	"context"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// forecastNow returns the forecast of a write's plan on the current state. All rules share it.
func (m *Committer) forecastNow(ctx context.Context, w *write, p *object.Plan) (*object.Forecast, error) {
	if w.forecast == nil {
		f, err := m.Forecast(ctx, w.v, p, m.Now().UTC())
		if err != nil {
			return nil, err
		}
		w.forecast = &f
	}
	return w.forecast, nil
}

// checkGuards refuses a plan that violates one of its guards in the current state, or that would preempt
// more pods than it shows.
func (m *Committer) checkGuards(ctx context.Context, w *write) (err error) {
	v, may, p := w.v, w.r.May, w.plan()
	f, outdated := &p.Forecast, v.Index() != p.Index
	if outdated || (p.Guards.Foresee() || w.Apply.Guards.Foresee()) && !canReuse(v, f) {
		if f, err = m.forecastNow(ctx, w, p); err != nil {
			return err
		}
	}
	if err := object.Broken(append(breaches(v, may, p, f, p.Guards), breaches(v, may, p, f, w.Apply.Guards)...)); err != nil {
		return err
	}
	if e := planner.ExceedsPreemptions(p, f, may.ReadsObject); e != nil {
		return e
	}
	return nil
}

// checkForecast refuses an outdated plan whose result would now be worse than it shows.
func (m *Committer) checkForecast(ctx context.Context, w *write) error {
	if w.plan() == nil || w.v.Index() == w.plan().Index {
		return nil
	}
	f, err := m.forecastNow(ctx, w, w.plan())
	if err != nil {
		return err
	}
	shown := *f
	shown.Reason = w.r.May.Reason(f.Reason)
	if e := planner.ExceedsForecast(w.plan(), &shown, w.r.May.ReadsObject); e != nil {
		e.Message = w.r.May.Text(e.Message)
		return e
	}
	return nil
}

// concessionsSince is the format that brought object.Concessions and ApplyRequest.AllowFailure.
const concessionsSince = 4

// checkOutcome refuses a plan whose forecast fails, unless its client is too old to allow that.
func (*Committer) checkOutcome(_ context.Context, w *write) error {
	if w.Apply == nil || w.r.Who.Format < concessionsSince {
		return nil
	}
	return planner.CheckOutcome(w.Apply)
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
	shown.Gaps = slices.Clone(f.Gaps)
	for i := range shown.Gaps {
		if gap := &shown.Gaps[i]; !may.ReadsObject(gap.Ref) {
			gap.Ref.Namespace, gap.Ref.Name, gap.Route = "", "(unreadable)", ""
		}
	}
	found := g.Check(p, &shown, countDeclared(v, p))
	if g.MinReady == nil || g.MinReady.Of(1, true) == 0 {
		return found
	}
	for _, x := range planner.LostServices(v, p) {
		user := "An object that you may not read"
		if may.ReadsObject(x.From) {
			user = x.From.String()
		}
		found = append(found, object.Breach{Guard: object.GuardMinReady,
			Message: fmt.Sprintf("%s uses %s, which %s, so its requests would reach no pod; --min-ready asks for %s.", user, x.To.Address(), x.Detail, g.MinReady)})
	}
	return found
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
