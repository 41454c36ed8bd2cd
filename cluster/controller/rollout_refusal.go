package controller

import (
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// ReasonDeadline is the reason of a rollout that has made no progress for too long.
const ReasonDeadline = health.ReasonDeadline

// failsWhenRefused wraps the controller of a kind that rolls. That controller writes a rollout's status
// together with its next step, so it cannot record a missed deadline while the step is refused. When a
// refusal has lasted for the progress deadline, the wrapper drops the step and writes only the status,
// as failed.
type failsWhenRefused struct{ Controller }

func (c failsWhenRefused) Reconcile(v *state.Snapshot, key object.Ref, now time.Time) (Result, error) {
	r, err := c.Controller.Reconcile(v, key, now)
	if r.Changes.Empty() {
		return r, err
	}
	e := v.RefusalOf(key)
	if e == nil || !e.StillRefused(now) {
		return r, err
	}
	o, ok := state.Find[object.Workload](v, key)
	if !ok || e.Spec.Last.Sub(reconcile.Latest(e.Spec.First, o.Head().ChangedAt)) < health.ProgressDeadline(o) {
		return r, err
	}
	next := withStatusOf(&r.Changes, o)
	rollout, _ := next.Rollout()
	if rollout.Status.Phase != object.RolloutProgressing {
		return r, err
	}
	w := reconcile.NewWork(c.Name(), v, now)
	markRolloutFailed(w, o, rollout.Status, &reconcile.Failure{Reason: e.Spec.Reason, Message: fmt.Sprintf("no progress for %s; %s", object.Duration(health.ProgressDeadline(o)), e.Spec.Message)})
	w.Changes.UpdateStatus(o, next)
	return w.Finish()
}

// markRolloutFailed sets a workload's rollout to failed, or to paused if on_failure says so.
func markRolloutFailed(w *reconcile.Work, o object.Workload, st *object.RolloutStatus, f *reconcile.Failure) {
	resetLowestIfStable(st, w.Now)
	st.Phase = object.RolloutFailed
	if r, _ := o.Rollout(); r.Update.OnFailure == health.OnPause {
		st.Phase = object.RolloutPaused
	}
	st.Reason, st.Message, st.LastLog, st.Wait = f.Reason, f.Message, f.Log, ""
	w.SetReason("%s failed: %s", o.Head().Name, f.Reason)
	w.RecordEvent(o.Ref(), reconcile.LevelWarning, "rollout_failed", "%s: %s", f.Reason, f.Message)
}

// missedDeadline returns the failure of a rollout that has made no progress. pod describes one that is not ready.
func missedDeadline(limit time.Duration, progress string, pod reconcile.Failure) *reconcile.Failure {
	message := fmt.Sprintf("no progress for %s: %s; %s", object.Duration(limit), progress, pod.Message)
	return &reconcile.Failure{Reason: health.ReasonDeadline, Message: strings.TrimSuffix(message, "; "), Log: pod.Log}
}

// withStatusOf returns a copy of a workload with the status that a changeset gives it.
func withStatusOf(c *object.Changeset, w object.Workload) object.Workload {
	next := w.Clone().(object.Workload)
	for _, x := range c.Changes {
		if x.Ref == w.Ref() && x.Part == object.PartStatus {
			object.CopyStatus(next, x.Object.Object)
		}
	}
	return next
}
