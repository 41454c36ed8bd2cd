package controller

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rollout"
	"github.com/berthdev/berth/cluster/state"
)

// noteRetry records that a person has requested another try of the version. Its caller startRollout
// clears the failure and restarts the deadline.
func (r *deploymentReconciler) noteRetry() {
	st, d := &r.status, r.d
	if st.Set != r.name {
		st.Retries, st.Retried = d.Spec.Retries, time.Time{}
		if r.wanted != nil && r.name != st.Proven && r.wanted.pods.Count(state.PodFailing) > 0 { // they have failed while they were kept
			st.Retried = r.Now
		}
		return
	}
	if st.Retries == d.Spec.Retries {
		return
	}
	if st.Reason == object.ReasonAborted {
		st.Canary = nil // its pods are gone: the steps start from the first
		st.Since, st.Step = r.Now, 0
		st.Lowest, st.LowestAt = st.Ready, r.Now
	}
	if c := st.Canary; c != nil && len(c.Checks) > 0 {
		fresh := *c
		if fresh.Checks = nil; c.Weight == 0 && d.Spec.Update.Strategy == "blue_green" {
			fresh = object.CanaryStatus{Set: c.Set} // the connections have to be switched again
		}
		st.Canary = &fresh
	}
	st.Retries, st.Retried = d.Spec.Retries, r.Now
	r.RecordEvent(d.Ref(), reconcile.LevelInfo, "retried", "%s is tried again", r.name)
}

// countStaleFailures returns the number of failing pods of the wanted version that were created
// before the last retry. Their failures are out of date, and some are in a long restart backoff:
// new pods replace them, unless a smaller set would also stop a ready pod that waits for its replacement.
func (r *deploymentReconciler) countStaleFailures() int {
	if r.wanted == nil || r.status.Retried.IsZero() || slices.ContainsFunc(r.wanted.pods.ByName(state.PodLeaving), func(p *object.Pod) bool { return p.Status.Ready }) {
		return 0
	}
	n := 0
	for p := range r.wanted.pods.With(state.PodFailing) {
		if _, failing := health.PodFailure(r.Work, p); failing && health.Live(p) && r.isOlderThanRetry(p) && !r.State.Leaving(p) {
			n++
		}
	}
	return n
}

// isOlderThanRetry reports whether a pod was created before the last retry.
func (r *deploymentReconciler) isOlderThanRetry(p *object.Pod) bool {
	return p.CreatedAt.Before(r.status.Retried)
}

// removeStalePods scales the wanted version down by its stale pods: a replica set removes
// unavailable pods first. The rollout scales it up again when they are stopping.
func (r *deploymentReconciler) removeStalePods(in rollout.Input, stale int) {
	step := rollout.Step{New: min(in.New.Size, max(in.New.Pods-stale, 0))}
	for _, x := range in.Old {
		step.Old = append(step.Old, x.Size)
	}
	if in.Zone != nil {
		step.Zone = max(in.Zone.New-stale, 0)
	}
	r.resizeSets(in, step)
}
