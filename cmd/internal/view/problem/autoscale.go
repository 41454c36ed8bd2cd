package problem

import (
	"fmt"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// autoscaling adds the problem of a workload whose number of pods is held, or cannot follow its load.
func (x *finder) autoscaling(w object.Workload) {
	if hold := object.HoldOf(w); hold != nil {
		t := Problem{Health: Pending, Rank: rankWaits, Deliberate: true, Title: survey.Called(w.Ref()) + " is held at " + phrase.Plural(hold.Replicas, "pod"),
			Why: "Neither its load nor an apply changes its number of pods.", Look: x.command("why %s", w.Ref()),
			Ways: []Way{{"End the hold", x.command("scale %s --release", object.Named(w))}}, subject: survey.Called(w.Ref()), sort: "workloads have their number of pods held"}
		x.since(&t, hold.Since)
		x.add(w.Ref().String()+aspect+"hold", t)
		return
	}
	why := monitor.AutoscaleProblem(w)
	if why == "" {
		return
	}
	r, _ := w.Rollout()
	want, _ := w.Pods()
	why += fmt.Sprintf("\nIt has %s (min %d, max %d).", phrase.Plural(want, "pod"), r.Autoscale.Min, r.Autoscale.Max)
	if last := r.Status.Scale; !last.At.IsZero() {
		why += fmt.Sprintf(" The last decision was from %d to %d at %s: %s.", last.From, last.Replicas, x.Clock(last.At), last.Reason)
	}
	x.add(w.Ref().String()+aspect+"autoscale", Problem{Health: Failing, Rank: rankFailing, Title: survey.Called(w.Ref()) + " cannot scale with its load",
		Why: why, Look: x.command("why %s", w.Ref()), subject: survey.Called(w.Ref()), sort: "workloads cannot scale with their load"})
}
