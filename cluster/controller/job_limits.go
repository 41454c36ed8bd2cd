package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
)

// exceededLimit reports whether an unfinished run has passed its deadline, or has used up its retries in place.
func (r *jobReconciler) exceededLimit() (reconcile.Failure, bool) {
	spec := &r.job.Spec
	if spec.Deadline != 0 && !r.succeeded() && !r.WaitsUntil(r.DeadlineAfter(r.status.Since, spec.Deadline.D())) {
		return reconcile.Failure{Reason: health.ReasonDeadline, Message: fmt.Sprintf("the run did not end within its deadline of %s", spec.Deadline)}, true
	}
	for _, x := range r.status.Open {
		p := r.pod(x.Pod)
		if p == nil || p.Spec.Stop || !r.restartsInPlace(p) {
			continue
		}
		p = r.withoutSidecars(p)
		failures, code := failuresOf(p)
		if x.Try-1+failures > spec.Retries || code != 0 && slices.Contains(spec.NoRetry, code) {
			f := health.DescribePod(p)
			f.Reason, f.Code = cmp.Or(f.Reason, "failed"), code
			return f, true
		}
	}
	return reconcile.Failure{}, false
}

// restartsInPlace reports whether a container of the pod other than a sidecar has failed, and the node repeats it.
func (r *jobReconciler) restartsInPlace(p *object.Pod) bool {
	if t := r.State.Template(p); t == nil || t.Restart != "on_failure" {
		return false
	}
	failures, _ := failuresOf(r.withoutSidecars(p))
	return failures > 0
}

// failuresOf returns how often the containers of a pod have failed, and the exit code of one that waits for its restart.
func failuresOf(p *object.Pod) (failures, code int) {
	for i := range p.Status.Containers {
		c := &p.Status.Containers[i]
		failures += c.Restarts
		if c.State == "exited" && c.ExitCode != 0 {
			failures++
			code = c.ExitCode
		}
	}
	return failures, code
}
