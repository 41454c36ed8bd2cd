package controller

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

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
	if !ok || e.Spec.Last.Sub(latestOf(e.Spec.First, o.Head().ChangedAt)) < progressDeadline(o) {
		return r, err
	}
	next := o.Clone().(object.Workload)
	for _, x := range r.Changes.Changes {
		if x.Ref == key && x.Part == object.PartStatus {
			object.CopyStatus(next, x.Object)
		}
	}
	rollout, _ := next.Rollout()
	if rollout.Status.Phase != object.RolloutProgressing {
		return r, err
	}
	w := newWork(c.Name(), v, now)
	w.markRolloutFailed(o, rollout.Status, &failure{reason: e.Spec.Reason, message: fmt.Sprintf("no progress for %s; %s", object.Duration(progressDeadline(o)), e.Spec.Message)})
	w.Changes.UpdateStatus(o, next)
	return w.result()
}
