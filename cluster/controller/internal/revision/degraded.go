package revision

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// openHistory returns the revisions whose changes the newest one of a stack is responsible for, itself included: it
// waits for them, and its revert undoes them. found is the revision before those, or nil. That is the last healthy one,
// or a later one that has left the stack in a state to keep: a revert or rollback that has repaired what it could, or
// the finished part of a sequence.
func openHistory(v *state.Snapshot, stack *object.Stack) (open []*object.Revision, found *object.Revision) {
	open = v.RevisionsSinceHealthy(stack.Name)
	for i := len(open) - 2; i >= 0; i-- {
		r := open[i]
		stuck := (rollsBack(r) || r.Spec.Cause == object.CauseRevert) && r.Status.Reason != ""
		if (stuck || r.HasRolled()) && r.Status.RevertedBy == 0 {
			return open[i+1:], r
		}
	}
	return open, revisionNamed(v, object.RevisionName(stack.Name, stack.Status.Healthy))
}

func rollsBack(r *object.Revision) bool { return r.Spec.Cause == "rollback" || r.Spec.Cause == "undo" }

// mayStayFailed reports whether a change retries a workload that was broken before, beside changes to other objects.
// Its failure does not undo those.
func (a *reconciler) mayStayFailed(c *object.RevisionChange) bool {
	if !c.Retries || rollsBack(a.rev) {
		return false
	}
	open, _ := openHistory(a.State, a.stack)
	_, responsible := historyOf(open).base[c.Ref]
	return !responsible && slices.ContainsFunc(sequenceOf(a.State, a.rev), func(r *object.Revision) bool { return !r.OnlyRetries() })
}

// ConcessionsFor returns the concessions of the running revision that has written a workload. A deployment takes no
// steps on its way back.
func ConcessionsFor(v *state.Snapshot, w object.Workload) (none object.Concessions) {
	rev, ok := v.NewestRevision(w.Head().Stack)
	if !ok || rev.Status.Phase.Final() {
		return none
	}
	c := rev.Spec.Concessions
	if c.SkipSteps = c.SkipSteps || rollsBack(rev) && w.Ref().Kind == object.KindDeployment; c == none || !slices.Contains(rev.Status.Opened, w.Ref()) {
		return none
	}
	return c
}

// degraded returns the workloads of the stack that lack ready pods of their declared version, and are not rolling out.
func (a *reconciler) degraded() (out []object.Availability) {
	for _, kind := range object.Workloads() {
		if !kind.Rolls() {
			continue
		}
		for w := range state.All[object.Workload](a.State, kind, state.OfStack(a.stack.Name)) {
			r, _ := w.Rollout()
			want, have := w.Pods()
			if r.Status.Failed() {
				have.Ready = 0
				for p := range a.State.PodsFor(w.Ref()) {
					if health.Live(p) && p.Status.Ready && cmp.Or(p.Annotations[object.AnnotationVersion], p.Owner.Name) == r.Status.Set {
						have.Ready++
					}
				}
			}
			if have.Ready < want && r.Status.Phase != object.RolloutProgressing {
				out = append(out, object.Availability{Workload: w.Ref(), Ready: have.Ready, Want: want})
			}
		}
	}
	return out
}
