package revision

import (
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/controller/internal/traffic"
	"github.com/berthdev/berth/cluster/object"
)

// announceTime is how long the first wave waits, so that endpoints and nodes have all versions by then.
const announceTime = 250 * time.Millisecond

// transitionGrace limits how long a transition lasts after its revision, for the old pods that are still stopping.
const transitionGrace = time.Minute

// beginTransitions starts the transitions of the services and network policies of all stacks of the plan, and reports
// whether the first wave has to wait for that.
func (a *reconciler) beginTransitions() bool {
	if end := a.status.Since.Add(announceTime); a.Now.Before(end) && !a.Now.Before(a.status.Since) {
		a.WakeAt(end)
		return true
	}
	if !a.status.Since.IsZero() || a.rev.Spec.Sequence.Previous != "" && a.rev.Spec.Cause != object.CauseRestore {
		return false
	}
	revisions, earlier := releaseOf(a.State, a.rev), map[uint64]bool{}
	if revisions[0] != a.rev {
		return false
	}
	for _, r := range revisions {
		for _, x := range a.State.RevisionsSinceHealthy(r.Spec.Stack) {
			earlier[x.Created] = true
		}
	}
	if traffic.BeginTransitions(a.Work, revisions, earlier); a.Changes.Empty() {
		return false
	}
	a.SetReason("revision %s announces its changes of services and network policies", a.rev.Name)
	a.status.Since = a.Now
	return true
}

// endTransitions ends, after a revision, the transitions of all releases that have succeeded or have been reverted.
// After a revert that has failed, pods of both versions may remain.
func endTransitions(w *reconcile.Work, ended *object.Revision) {
	if newest, ok := w.State.NewestRevision(ended.Spec.Stack); ok && newest != ended {
		return
	}
	open := sync.OnceValue(func() map[uint64]bool {
		indexes := map[uint64]bool{}
		for s := range w.State.List(object.KindStack) {
			if r, ok := w.State.NewestRevision(s.Head().Name); ok && r.Status.Phase != object.RevisionReverted {
				for _, x := range w.State.RevisionsSinceHealthy(r.Spec.Stack) {
					indexes[x.Created] = true
				}
			}
		}
		for p := range w.State.Ending() {
			if r, ok := w.State.NewestRevision(p.Stack); ok && w.Now.Before(r.Status.Ended.Add(transitionGrace)) {
				indexes[r.Created] = true
				w.WakeIn(time.Second)
			}
		}
		return indexes
	})
	traffic.EndTransitions(w, func(stack string, index uint64) bool {
		return open()[index] || slices.ContainsFunc(w.State.RevisionsSinceHealthy(stack), func(r *object.Revision) bool { return r.Status.Phase == object.RevisionFailed })
	})
}
