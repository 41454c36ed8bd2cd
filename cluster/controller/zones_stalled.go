package controller

import (
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rollout"
)

// removeBlockingPods lets a stalled update by zones continue. Old pods that do not work count against
// the surge and the unavailable pods wherever they are, but only those in the current zone are
// replaced. If the others block the zone for some time, it removes as many of them as the zone has
// old pods left. Their replacements start in the current zone, so the new version reaches no zone
// before its turn. It reports whether it removed any.
func (r *deploymentReconciler) removeBlockingPods(in rollout.Input) bool {
	if in.Zone == nil || in.New.Available < in.New.Size {
		return false
	}
	most := 0
	for _, part := range in.Zone.Old {
		most += part.Size
	}
	if most == 0 {
		return false
	}
	if r.WaitsUntil(r.DeadlineAfter(r.status.Progress, r.stallTime())) {
		return false
	}
	zone := &object.Within{By: r.zoneTurn.by, In: []string{r.zoneTurn.zone}}
	step := rollout.Step{New: in.New.Size, Zone: in.Zone.New}
	for _, x := range r.versions {
		if x == r.wanted {
			continue
		}
		size := x.counts.Size
		absent := min(most, max(0, size-x.counts.Pods)) // pods that have ended or cannot be created
		size, most = size-absent, most-absent
		for p := range r.State.PodsOf(x.set.Ref()) {
			if most > 0 && size > 0 && health.Live(p) && !p.Status.Ready && !r.State.Leaving(p) && !runsWithin(r.Work, p, zone) {
				r.StopPod(p, "it is not ready, and blocks the update of "+r.zoneTurn.by+" "+r.zoneTurn.zone, spare.Repair)
				size, most = size-1, most-1
			}
		}
		step.Old, step.Changed = append(step.Old, size), step.Changed || size != x.counts.Size
	}
	if step.Changed {
		r.status.Step++
		r.status.Progress = r.Now
		r.resizeSets(in, step)
	}
	return step.Changed
}

// stallTime returns how long an update by zones waits for old pods elsewhere to become ready. It ends
// well before the progress deadline.
func (r *deploymentReconciler) stallTime() time.Duration {
	if deadline := r.d.Spec.Update.ProgressDeadline.D(); deadline > 0 {
		return min(unreadyPatience, deadline/2)
	}
	return unreadyPatience
}
