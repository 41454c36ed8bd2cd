package scheduler

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// jobInTurn returns the job for which a pod has to leave a volume free; nil if there is none. See state.TakesTurns.
func (s *volumeState) jobInTurn(x *object.PersistentVolume, p *object.Pod) *object.Job {
	if p.Stack == "" || !x.Spec.Of.IsZero() {
		return nil
	}
	for job := range state.All[*object.Job](s.v, object.KindJob, state.OfStack(p.Stack)) {
		if !s.v.YieldsTo(p, x, job) {
			continue
		}
		if job.Status.Phase == object.JobRunning || job.Health().State == object.HealthWaits || s.isReplacedLater(p, job) {
			return job
		}
	}
	return nil
}

// isReplacedLater reports whether the revision that has run a job has yet to replace a pod. The workload's
// old version does not start again on data that has been migrated for the new one.
func (s *volumeState) isReplacedLater(p *object.Pod, job *object.Job) bool {
	running := s.running.in(s.v)
	at := slices.IndexFunc(running, func(r *object.Revision) bool {
		return r.Name == job.Spec.Run && r.Status.Phase == object.RevisionRunning
	})
	w, ok := state.Find[object.Workload](s.v, s.v.WorkloadOf(p))
	return at >= 0 && ok && isOutdated(p, w, running[at])
}

// awaitsChange reports whether one of some revisions has yet to change or delete a workload, or its controller has
// yet to see a change.
func awaitsChange(w object.Workload, revisions ...*object.Revision) bool {
	if _, have := w.Pods(); have.Observed != w.Head().Version {
		return true
	}
	return slices.ContainsFunc(revisions, func(r *object.Revision) bool {
		return r.Status.Phase == object.RevisionRunning &&
			slices.ContainsFunc(r.Unwritten(), func(c *object.RevisionChange) bool { return c.Ref == w.Ref() && !c.Owns })
	})
}

// endsTurn reports whether an event may end the wait of jobInTurn, waitsInVain or holdsForTurn.
func endsTurn(e state.Event) bool {
	switch was := e.Before.(type) {
	case *object.Job:
		return len(was.Spec.Pod.Persistent()) > 0
	case *object.Revision:
		is, ok := e.After.(*object.Revision)
		return ok && (is.Status.Phase != was.Status.Phase || !slices.Equal(is.Status.Started, was.Status.Started))
	case object.Workload:
		is, ok := e.After.(object.Workload)
		if !ok || !e.Ref.Kind.Rolls() {
			return false
		}
		_, before := was.Pods()
		_, after := is.Pods()
		return before.Observed != after.Observed
	}
	return false
}
