package controller

import "github.com/berthdev/berth/cluster/controller/internal/health"

// delayAvailability counts no pod of a new version as available until the first one has run for
// object.MinRunTime. It applies if the version has never been stable, no readiness probe watches
// its pods, and the deployment sets no min_ready_time. Once one pod has run that long, the version
// does not crash at its start, and each step follows as soon as the pods of the last one run.
func (r *deploymentReconciler) delayAvailability() {
	if r.wanted == nil || r.wanted.ready == 0 || r.wanted.set.Name == r.status.Proven || r.d.Spec.Update.MinReadyTime > 0 {
		return
	}
	if r.availableFrom = health.FirstAvailableAt(r.Work, r.wanted.set); r.WaitsUntil(r.availableFrom) {
		r.wanted.counts.Available = 0
	}
}
