package dashboard

import (
	"fmt"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// autoscaling adds the problem of a workload whose number of pods cannot follow its load.
func (x *cardSet) autoscaling(w object.Workload) {
	why := monitor.AutoscaleProblem(w)
	if why == "" {
		return
	}
	r, _ := w.Rollout()
	want, _ := w.Pods()
	why += fmt.Sprintf("\nIt has %s (min %d, max %d).", phrase.Plural(want, "pod"), r.Autoscale.Min, r.Autoscale.Max)
	if last := r.Status.Scale; !last.At.IsZero() {
		why += fmt.Sprintf(" The last decision was from %d to %d at %s: %s.", last.From, last.Replicas, x.clock(last.At), last.Reason)
	}
	x.problem(w.Ref().String()+aspect+"autoscale", problem{Health: healthFailing, Rank: rankFailing, Title: called(w.Ref()) + " cannot scale with its load",
		Why: why, Look: x.command("why %s", w.Ref()), subject: called(w.Ref()), sort: "workloads cannot scale with their load"})
}
