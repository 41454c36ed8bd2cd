package forecast

import (
	"cmp"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// stopKeptPods stops the old pods that blue-green deployments keep beyond the end of a successful apply, each at its
// time. Nothing else is simulated until then, because it would not be the work of the plan.
func (r *simulation) stopKeptPods() {
	if len(r.revisions) == 0 || r.outcome != OutcomeHealthy {
		return
	}
	v := r.fork.Snapshot()
	var stops []object.Changeset
	for ref := range r.log.scope {
		d, ok := state.Find[*object.Deployment](v, ref)
		if !ok || d.Spec.Update.Strategy != "blue_green" || d.Spec.Paused || d.Status.Canary == nil || d.Status.Canary.Set != d.Status.Proven {
			continue
		}
		c := object.Changeset{Author: "forecast", Time: latest(r.now, d.Status.Canary.Since.Add(d.Spec.Update.Switch().Keep.D()))}
		for p := range v.PodsFor(ref) {
			if query.Live(p) && !p.IsRun() && p.Owner.Name != d.Status.Proven {
				c.Update(p, p.Stopped("scaled down"))
			}
		}
		if !c.Empty() {
			stops = append(stops, c)
		}
	}
	slices.SortFunc(stops, func(a, b object.Changeset) int {
		return cmp.Or(a.Time.Compare(b.Time), a.Changes[0].Ref.Compare(b.Changes[0].Ref))
	})
	defer func(end time.Time) { r.now = end }(r.now)
	for _, c := range stops {
		r.now = c.Time
		_ = r.apply(c) // there is no other writer
	}
}
