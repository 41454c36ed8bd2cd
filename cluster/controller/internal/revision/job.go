package revision

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// setRequests ends the abort of a deployment that is reverted and the pause of one that is rolled back, and retries a rollout.
// It requests a run of a job if the change says so. Reverts and rollbacks request none, and
// end a run that is under way. was is the current object, nil for a new one.
func (a *reconciler) setRequests(c *object.RevisionChange, was, o object.Object) {
	if d, ok := o.(*object.Deployment); ok && a.rev.Spec.Cause == object.CauseRevert {
		d.Spec.Aborted = "" // the abort is over: applying the version again is a new decision
	}
	if w, ok := o.(object.Workload); ok && c.Ref.Kind.Rolls() && was != nil {
		r, _ := w.Rollout()
		if now, _ := was.(object.Workload).Rollout(); c.Retries && now.Status.Failed() {
			*r.Retries++
		}
		*r.Paused = *r.Paused && !rollsBack(a.rev)
	}
	job, ok := o.(*object.Job)
	if !ok {
		return
	}
	if was == nil {
		job.Spec.Hand = nil // requested of a job that was deleted
	}
	switch {
	case c.Runs:
		job.Spec.Run = a.rev.Name
	case a.rev.Spec.Cause != "apply" && job.Spec.ByApply():
		job.Spec.Run = ""
	}
}

// waitsForJob reports whether an object depends on a job that an earlier apply has started and this
// one has superseded. The job has no change in this revision, so its waves do not wait for it.
func (a *reconciler) waitsForJob(o object.Object) bool {
	return a.rev.Spec.Cause == "apply" && unfinishedJob(a.State, o) != nil
}

// unfinishedJob returns a job that an object depends on, that an apply has requested and that has not succeeded; or nil.
func unfinishedJob(v *state.Snapshot, o object.Object) *object.Job {
	for _, r := range o.Head().After {
		if job, ok := state.Find[*object.Job](v, r); ok && job.Health().State != object.HealthOK {
			return job
		}
	}
	return nil
}

// runOf returns the run that is requested of a job, "" for other objects.
func runOf(o object.Object) string {
	if job, ok := o.(*object.Job); ok {
		return job.Spec.Run
	}
	return ""
}

// jobDone returns Keys that wake the objects of a kind that waited for a job.
func jobDone(kind object.Kind) func(*state.Snapshot, state.Event) []object.Ref {
	return func(v *state.Snapshot, e state.Event) []object.Ref {
		was, _ := e.Before.(*object.Job)
		is, _ := e.After.(*object.Job)
		if was == nil || was.Health().State == object.HealthOK || is != nil && is.Health().State != object.HealthOK {
			return nil
		}
		var keys []object.Ref
		for o := range v.List(kind, state.InNamespace(e.Ref.Namespace)) {
			if slices.Contains(o.Head().After, e.Ref) {
				keys = append(keys, o.Ref())
			}
		}
		return keys
	}
}
