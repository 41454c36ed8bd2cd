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
		repeated := rollsBack(r) && rollsBack(open[i+1]) && open[i+1].Spec.Target == r.Spec.Target
		if (stuck && !repeated || r.HasRolled()) && r.Status.RevertedBy == 0 {
			return open[i+1:], r
		}
	}
	return open, revisionNamed(v, object.RevisionName(stack.Name, stack.Status.Healthy))
}

func rollsBack(r *object.Revision) bool { return r.Spec.Cause == "rollback" || r.Spec.Cause == "undo" }

// mayStayFailed reports whether a change retries a workload that was broken before, beside changes to other objects.
// Its failure does not undo those.
func (a *reconciler) mayStayFailed(c *object.RevisionChange) bool {
	if !c.Retries || c.Runs {
		return false
	}
	open, _ := openHistory(a.State, a.stack)
	_, responsible := historyOf(open).base[c.Ref]
	return !responsible && slices.ContainsFunc(sequenceOf(a.State, a.rev), func(r *object.Revision) bool { return !r.OnlyRetries() })
}

// roomAdvice returns the end of the message for a rollout that lacks room beside a retry that has failed in another way.
// A forecast assumes that retries succeed, so the next plan would count on that room again and advise nothing.
func (a *reconciler) roomAdvice(g gate) string {
	if g.Reason != object.ReasonUnplaceable || a.rev.Spec.Concessions.StopFirst {
		return ""
	}
	for _, c := range a.rev.Spec.Changes {
		if w := a.troubled(&c); c.Retries && w != nil && cmp.Or(w.Health().Reason, g.Reason) != g.Reason {
			return "; the plan assumed that " + c.Ref.Address() + " would recover and free capacity. To let ready pods stop first, repeat the command with --stop-first"
		}
	}
	return ""
}

// bypasses reports whether the revision may succeed beside a failed object that it has taken over from a paused
// release: it changes other objects, and none of them depends on that one.
func (a *reconciler) bypasses(failed object.Ref, open []*object.Revision) bool {
	paused := func(r *object.Revision) bool {
		return r != a.rev && r.Status.Reason != "" && r.Status.Reason != object.ReasonPromise
	}
	needsIt := func(c object.RevisionChange) bool { return c.After.IsZero() || a.dependsOn(c.After.Object, failed) }
	if a.rev.Spec.Cause == object.CauseRestore {
		return false
	}
	return len(a.rev.Spec.Changes) > 0 && slices.ContainsFunc(open, paused) && !slices.ContainsFunc(a.rev.Spec.Changes, needsIt)
}

// ConcessionsFor returns the concessions of the running revision that has written a workload. A deployment takes no
// steps on its way back. A set does, because older software meets newer data there, and scripts promote it.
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

// LeadsBack reports whether the running revision of a workload's stack is a revert, a rollback or a restore.
func LeadsBack(v *state.Snapshot, w object.Workload) bool {
	rev, ok := v.NewestRevision(w.Head().Stack)
	if !ok || rev.Status.Phase.Final() {
		return false
	}
	return rollsBack(rev) || rev.Spec.Cause == object.CauseRevert || rev.Spec.Cause == object.CauseRestore
}

// degraded returns the workloads of the stack that lack ready pods of their declared version, and are not rolling out.
func (a *reconciler) degraded() (out []object.Availability) {
	for o := range a.State.Declared(state.OfStack(a.stack.Name)) {
		w, ok := a.State.WithTemplate(o).(object.Workload)
		if !ok {
			continue
		}
		want, have := w.Pods()
		switch r, rolls := w.Rollout(); {
		case rolls && r.Status.Failed():
			have.Ready = a.readyAsDeclared(w, r.Status)
		case rolls && r.Status.Phase == object.RolloutProgressing, !rolls && w.Health().State == object.HealthOK:
			continue
		}
		if have.Ready < want {
			out = append(out, object.Availability{Workload: w.Ref(), Ready: have.Ready, Want: want})
		}
	}
	return out
}

// readyAsDeclared counts the ready pods that have the declared version of a workload.
func (a *reconciler) readyAsDeclared(w object.Workload, st *object.RolloutStatus) (n int) {
	for p := range a.State.PodsFor(w.Ref()) {
		if st.Reason != object.ReasonConfig && health.Live(p) && p.Status.Ready && cmp.Or(p.Annotations[object.AnnotationVersion], p.Owner.Name) == st.Set {
			n++
		}
	}
	return n
}
