package controller

import (
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rollout"
)

// advanceBlueGreen starts all pods of a new version beside those of the old one, without
// connections, then switches all connections in one entry and keeps the old pods for some time, so
// that going back takes only one more entry. The step in the status is 0 before the switch and 1
// after it. With checks after the switch the version is not proven, and the old pods stay, until
// they have passed.
func (r *deploymentReconciler) advanceBlueGreen(in *rollout.Input) {
	st, sw := &r.status, r.d.Spec.Update.Switch()
	if st.Proven == "" || r.wanted == nil && r.d.Spec.Paused {
		return // the first version replaces none
	}
	if r.State.Reverting(r.d.Stack, r.d.Ref()) != nil {
		sw.Keep = 0 // the rest of the revert may need the room of the failed version
	}
	if r.name == st.Proven {
		r.keepPreviousVersion(in, sw)
		return
	}
	if st.Set != r.name || r.provenVersion() == nil || r.d.Spec.Paused {
		return
	}
	in.Surge, in.Unavailable = in.Want, 0
	in.Canary, in.Target = true, in.Want
	next := stepsOf(st, r.name)
	st.Canary = &next
	if next.Step == 1 && (next.Weight > 0 || len(next.Checks) > 0) {
		r.checkAfterSwitch(in, &next, sw)
		return
	}
	if min(in.New.Available, in.New.Size) < in.Want || st.Reason != "" && !stoppedByCheck(st.Reason) {
		next.Since, next.Waits, next.Checks = time.Time{}, false, nil
		return
	}
	if next.Since.IsZero() {
		next.Since = r.Now
	}
	if next.Step == 0 && r.d.Spec.Promoted != next.Token() { // otherwise it has served before, or a person has promoted it
		passed := r.runChecks(&next, "", sw.Checks, false)
		if staysAtStep(r.Work, &next, sw.After, passed, sw.Manual) {
			return
		}
	}
	served := next.Step == 1
	next = object.CanaryStatus{Set: r.name, Step: 1, Weight: 100, Since: r.Now}
	in.Keep = true
	r.RecordEvent(r.d.Ref(), reconcile.LevelInfo, "switched", "all connections go to %s; %s is kept for %s", r.name, st.Proven, sw.Keep)
	if !served && len(sw.ChecksAfter) > 0 {
		r.checkAfterSwitch(in, &next, sw)
	}
}

// checkAfterSwitch runs the checks of a version that has received the connections and is not proven
// yet. If it fails, the same entry switches the connections back to the old pods, which all still
// run. on_failure decides what follows; a person who promotes the version overrides the checks.
func (r *deploymentReconciler) checkAfterSwitch(in *rollout.Input, c *object.CanaryStatus, sw object.BlueGreen) {
	st := &r.status
	in.Keep = true
	if r.d.Spec.Promoted == c.Token() {
		if c.Weight == 0 {
			c.Since, st.Progress = r.Now, r.Now
			r.RecordEvent(r.d.Ref(), reconcile.LevelInfo, "switched", "all connections go to %s again", r.name)
		}
		c.Weight, c.Checks, r.checks.passedAfterSwitch = 100, nil, true
		return
	}
	before, passed := c.Stalled() || len(c.Checks) == 0, false
	if st.Reason == "" || stoppedByCheck(st.Reason) {
		passed = r.runChecks(c, object.AfterSwitch, sw.ChecksAfter, false)
	}
	broken := r.versionFailure()
	failed := r.checks.failure != nil && r.checks.failure.Reason == object.ReasonCheck || broken != nil && broken.Reason != object.ReasonUnplaceable
	if failed && c.Weight > 0 {
		c.Weight = 0
		r.RecordEvent(r.d.Ref(), reconcile.LevelWarning, "switched_back", "all connections go back to %s", st.Proven)
	}
	r.checks.passedAfterSwitch = passed && c.Weight > 0
	r.checks.pending = !r.checks.passedAfterSwitch
	if r.checks.passedAfterSwitch && before {
		st.Progress = r.Now // from now on only pods can delay the rollout
	}
}

// keepPreviousVersion keeps the pods of the previous version for some time after the switch. All
// connections go to the new version until no other pod is left.
func (r *deploymentReconciler) keepPreviousVersion(in *rollout.Input, sw object.BlueGreen) {
	st := &r.status
	c := st.Canary
	switch {
	case !r.hasOldPods():
		st.Canary = nil
		return
	case c == nil:
		return
	case c.Set != r.name: // the next version was given up before it had a connection, and this one is wanted again
		if c.Weight > 0 {
			st.Canary = &object.CanaryStatus{Set: r.name, Step: 1, Weight: 100, Since: r.Now}
		}
		return
	}
	if in.Keep = r.WaitsUntil(r.DeadlineAfter(c.Since, sw.Keep.D())); !in.Keep {
		in.Surge = in.Want // all of them may be stopped
	}
}

// retirePreviousVersion stops the pods that were kept after the last switch when their time is over. It is for a
// deployment that cannot advance, because something that its template reads is missing.
func (r *deploymentReconciler) retirePreviousVersion() {
	c, u := r.status.Canary, &r.d.Spec.Update
	if u.Strategy != "blue_green" || r.d.Spec.Paused || c == nil || c.Set != r.status.Proven {
		return
	}
	if r.WaitsUntil(r.DeadlineAfter(c.Since, u.Switch().Keep.D())) {
		return
	}
	for _, x := range r.versions {
		if x.set.Name != c.Set && x.counts.Size > 0 {
			rs := x.set.Clone().(*object.ReplicaSet)
			rs.Spec.Replicas = 0
			r.SetReason("%s no longer keeps %s", r.d.Name, rs.Name)
			r.Changes.Update(x.set, rs)
		}
	}
}
