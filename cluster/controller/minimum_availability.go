package controller

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rollout"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// availabilityPatience is how long a step may be delayed before the rollout is paused: a pod
	// that is not ready for a moment is no reason to involve a person.
	availabilityPatience = 10 * time.Second
	// availabilityRetry is when a set checks again whether it may stop ready pods: it gets no
	// events of the other sets' pods.
	availabilityRetry = time.Second
)

// minimumAvailability returns how many pods of a workload with want replicas must stay ready
// according to the plan that is being applied, and the revision of that plan. The revision is nil
// if there is no minimum. The plan is that of the workload's stack, or else of a stack that has changed
// what the workload reads, unless a newer plan has changed the workload. Reverts have no minimum.
func minimumAvailability(v *state.Snapshot, o object.Workload, want int) (least int, by *object.Revision) {
	stacks := []string{o.Head().Stack}
	for _, r := range o.Template().ReadRefs(o.Head().Namespace) {
		if read, ok := v.Get(r); ok {
			stacks = append(stacks, read.Head().Stack)
		}
	}
	var changed uint64 // the index of the unfinished plan that has written the workload
	for _, stack := range stacks {
		rev, ok := v.NewestRevision(stack)
		if !ok || rev.Status.Phase.Final() || rev.Created < changed {
			continue
		}
		if rev.Status.Phase == object.RevisionReverting || rev.Spec.Cause == object.CauseRevert {
			if stack == o.Head().Stack && v.Reverting(stack, o.Ref()) != nil {
				return 0, nil
			}
			continue // the revert of one stack must not lift the minimum of another
		}
		if r, _ := o.Rollout(); r.Released != nil && *r.Released == rev.Name {
			return 0, nil
		}
		if p, ok := rev.Spec.Promised(o.Ref()); ok {
			return p.Least(want), rev
		}
		if stack == o.Head().Stack && o.Head().Version > rev.Created {
			changed = rev.Created
		}
	}
	return 0, nil
}

// stoppableReadyPods returns how many ready pods of a set may be stopped; limited is false if the
// plan has no minimum. Several sets of one deployment may be reconciled at the same time. The
// stoppable pods are shared out in the order of the sets' names, to each no more than its surplus,
// so that together they never go below the minimum. Each set makes sure itself that it stops no
// more than its surplus.
func stoppableReadyPods(w *reconcile.Work, rs *object.ReplicaSet) (n int, limited bool) {
	d, ok := state.Find[*object.Deployment](w.State, rs.Owner)
	if !ok {
		return 0, false
	}
	least, by := minimumAvailability(w.State, d, d.Replicas())
	if by == nil {
		return 0, false
	}
	total, before := 0, 0
	for o := range w.State.Owned(d.Ref()) {
		x, ok := o.(*object.ReplicaSet)
		if !ok {
			continue
		}
		ready := w.State.PodSet(x.Ref()).Count(state.PodReady)
		total += ready
		if x.Name < rs.Name {
			before += max(0, ready-x.Spec.Replicas)
		}
	}
	return max(0, total-least-before), true
}

// maySparePod reports whether a surplus pod may be stopped now, and counts it.
func maySparePod(w *reconcile.Work, rs *object.ReplicaSet, n *podCensus, p *object.Pod) bool {
	if !p.Status.Ready || !health.Live(p) {
		return true
	}
	if !n.counted {
		n.counted = true
		n.stoppable, n.limited = stoppableReadyPods(w, rs)
	}
	if !n.limited {
		return true
	}
	if n.stoppable--; n.stoppable < 0 {
		w.WakeIn(availabilityRetry)
		return false
	}
	return true
}

// limitStep replaces a step that would go below the plan's minimum availability by a smaller one.
// It reports whether even that has to wait.
func (r *deploymentReconciler) limitStep(in rollout.Input, step rollout.Step) (rollout.Step, bool) {
	least, by := minimumAvailability(r.State, r.d, r.d.Replicas())
	if by == nil || r.allowsStep(step, least) {
		return step, false
	}
	in.Unavailable = max(0, in.Want-least)
	if r.makesRoom || in.Surge == 0 && in.Unavailable == 0 {
		return step, true // every step would stop a pod first
	}
	step = rollout.Next(in)
	return step, !r.allowsStep(step, least)
}

// allowsStep reports whether a step keeps the minimum of pods ready, or stops no ready pod.
func (r *deploymentReconciler) allowsStep(step rollout.Step, least int) bool {
	return r.readyAfterStep(step) >= min(least, r.status.Ready)
}

// readyAfterStep returns how many of the pods that are ready now remain after a step.
func (r *deploymentReconciler) readyAfterStep(step rollout.Step) (left int) {
	for _, n := range r.readyBySet(step) {
		left += n
	}
	return left
}

// readyBySet is readyAfterStep by the names of the replica sets.
func (r *deploymentReconciler) readyBySet(step rollout.Step) map[string]int {
	left := make(map[string]int, len(r.versions))
	for x, size := range r.sizesOf(step) {
		if size > 0 && r.d.Spec.Budget != nil { // it may keep pods that have to leave beside their replacements
			size += x.pods.Count(state.PodLeaving)
		}
		left[x.set.Name] = min(x.ready, size)
	}
	return left
}

// waitForAvailability delays a step that would go below the minimum availability, and after some
// time pauses the rollout.
func (r *deploymentReconciler) waitForAvailability(step rollout.Step) {
	st := &r.status
	least, by := minimumAvailability(r.State, r.d, r.d.Replicas())
	if st.HeldSince.IsZero() || st.HeldBy != by.Name {
		st.HeldSince, st.HeldBy = r.Now, by.Name
	}
	if r.WaitsUntil(r.DeadlineAfter(st.HeldSince, availabilityPatience)) {
		return
	}
	st.Phase, st.Reason = object.RolloutPaused, object.ReasonPromise
	st.Message = fmt.Sprintf("the next step would leave %d of %d ready; the plan of revision %d needs at least %d. The rollout continues when more are ready", r.readyAfterStep(step), r.d.Replicas(), by.Spec.Number, least)
	r.SetReason("%s is paused: %s", r.d.Name, st.Message)
	r.RecordEvent(r.d.Ref(), reconcile.LevelWarning, "rollout_paused", "%s", st.Message)
}
