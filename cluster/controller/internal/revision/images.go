package revision

import (
	"cmp"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/controller/internal/volume"
	"github.com/berthdev/berth/cluster/object"
)

// awaitsImages reports whether a change must not be written yet, because it stops ready pods whose successors lack
// images. blockedHealth reports the wait, or the failure.
func (a *reconciler) awaitsImages(change object.Ref, successors ...reconcile.Successor) bool {
	wait := a.AwaitImages(a.rev.Ref(), health.PodDeadline, successors...)
	if wait.Holds() {
		if a.images == nil {
			a.images = map[object.Ref]reconcile.ImageWait{}
		}
		a.images[change] = wait
	}
	return wait.Holds()
}

// successorsOfTurn returns what has to start before the ready pods that a run of a job stops serve again: the job, and
// the version of their workloads that the revision declares.
func (a *reconciler) successorsOfTurn(job *object.Job) (out []reconcile.Successor) {
	for _, workload := range volume.YieldingWorkloads(a.State, job) {
		next := a.get(workload)
		if c := a.change(workload); c != nil && !c.After.IsZero() {
			next = c.After.Object
		}
		for p := range a.State.PodsFor(workload) {
			if health.Live(p) && p.Status.Ready {
				out = append(out, reconcile.SuccessorOf(a.State, p, &job.Spec.Pod), reconcile.SuccessorOf(a.State, p, object.TemplateOf(next)))
			}
		}
	}
	return out
}

// waitForImages returns the health of a change that awaitsImages holds back.
func (a *reconciler) waitForImages(change object.Ref) gate {
	wait := a.images[change]
	if wait.Failure != nil {
		return gate{kind: gateFailed, Failure: *wait.Failure}
	}
	a.waits.note = cmp.Or(a.waits.note, change.Address()+" "+wait.Message)
	return a.waitForEvent()
}
