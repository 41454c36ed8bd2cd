package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/controller/internal/traffic"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rollout"
)

// applyStrategy adds the limits of canary, blue-green and zone-by-zone updates to the input of the
// next step.
func (r *deploymentReconciler) applyStrategy(in *rollout.Input) {
	r.forgetRemovedChecks()
	r.skipSteps()
	switch u := &r.d.Spec.Update; {
	case u.Strategy == "blue_green" && in.Tight && r.mayMixVersions():
		r.status.Canary = nil // there is no room for both versions, so all ready pods get connections
	case u.Strategy == "blue_green":
		r.advanceBlueGreen(in)
	case u.By == "" && u.Strategy != "canary" && len(u.Steps) == 0, r.status.Proven == "", r.status.Set != r.name, r.name == r.status.Proven:
		r.status.Canary = r.abandonedCanary()
	case r.d.Spec.Paused:
	case u.By != "":
		r.advanceZones(in)
	default:
		r.advanceCanary(in)
	}
}

// skipSteps counts all steps of a new version as done if its plan says so.
func (r *deploymentReconciler) skipSteps() {
	st := &r.status
	if !concessionsOf(st).SkipSteps || st.Set != r.name || st.Proven == r.name {
		return
	}
	if c, last := stepsOf(st, r.name), max(1, len(r.d.Spec.Update.Steps)); c.Step < last || c.Zones != 0 {
		st.Canary = &object.CanaryStatus{Set: r.name, Step: last, Weight: c.Weight}
	}
}

// forgetRemovedChecks drops the status of checks that the update block no longer has. The block can change,
// even to another strategy, while the same version is being rolled out.
func (r *deploymentReconciler) forgetRemovedChecks() {
	removed := func(s object.CheckStatus) bool { return r.d.Spec.Update.Check(s.Step, s.Name) == nil }
	if c := r.status.Canary; c != nil && slices.ContainsFunc(c.Checks, removed) {
		next := *c
		next.Checks = slices.DeleteFunc(slices.Clone(c.Checks), removed)
		r.status.Canary = &next
	}
}

// advanceCanary leads the rollout through its steps: pods first, then the connections, then the
// checks and the pause. Going back to the version that was stable last takes no steps, and neither
// does the first version. A failed rollout stays at its step.
func (r *deploymentReconciler) advanceCanary(in *rollout.Input) {
	st, u := &r.status, r.d.Spec.Update
	if r.provenVersion() == nil { // its last pods are gone: only the background checks are left
		if st.Canary != nil && st.Canary.Set == r.name {
			c := *st.Canary
			r.runBackgroundChecks(&c)
			st.Canary = &c
		}
		return
	}
	weighs := u.Strategy == "canary"
	c := stepsOf(st, r.name)
	judged, over := r.runBackgroundChecks(&c)
	for c.Step < len(u.Steps) {
		s := u.Steps[c.Step]
		in.Canary, in.Target = true, stepTarget(u.Steps[:c.Step+1], in.Want)
		in.Hold = !weighs && !keepsOldPodsForChecks(&u, c.Step, in.Unavailable)
		if in.Tight { // the step is a share of the pods that have room
			in.Target = min(in.Target, stepTarget(u.Steps[:c.Step+1], max(st.Baseline.Bound, 1)))
		}
		if !judged {
			break
		}
		if c.Since.IsZero() {
			if in.New.Available < min(in.Target, in.Want) {
				break
			}
			what := fmt.Sprintf("%d of %d pods are of %s", in.Target, in.Want, r.name)
			if c.Since = r.Now; weighs {
				c.Weight = max(c.Weight, s.Weight)
				what = fmt.Sprintf("%s gets %d%% of the connections", r.name, c.Weight)
			}
			r.RecordEvent(r.d.Ref(), reconcile.LevelInfo, "canary", "step %d of %d: %s", c.Step+1, len(u.Steps), what)
		}
		if !over {
			passed := r.runChecks(&c, s.Name, s.Checks, false)
			if staysAtStep(r.Work, &c, s.Pause, passed && r.checks.failure == nil, s.Manual) {
				break
			}
		}
		c.Checks = backgroundChecks(c.Checks)
		c.Step++
		c.Since, c.Waits, st.Progress, over = time.Time{}, false, r.Now, false
		in.Canary, in.Hold = false, false
	}
	if c.Step == len(u.Steps) && weighs {
		// The rest is updated pod by pod, and the weight grows with the pods.
		c.Weight = max(c.Weight, r.availablePercent(r.wanted))
	}
	st.Canary = &c
}

// keepsOldPodsForChecks reports whether a step of a rolling update keeps old pods as far as the surge allows, as a canary
// does. An unchecked pod is no substitute for an old one, since the other old pods may be on a node that has just failed.
// But an update that allows unavailable pods, or whose checks run pods, may depend on the room of the old ones.
func keepsOldPodsForChecks(u *object.Update, step, unavailable int) bool {
	remaining := slices.Clone(u.Checks)
	for _, s := range u.Steps[step:] {
		remaining = append(remaining, s.Checks...)
	}
	runsPod := func(c object.Check) bool { return c.Run != nil }
	needsRoom := unavailable > 0 || slices.ContainsFunc(remaining, runsPod)
	return len(remaining) > 0 && !needsRoom
}

// stepsOf returns a copy of the progress that a version has made through its steps, zones or switch.
func stepsOf(st *object.RolloutStatus, version string) object.CanaryStatus {
	if st.Canary != nil && st.Canary.Set == version {
		return *st.Canary
	}
	return object.CanaryStatus{Set: version}
}

// staysAtStep reports whether a rollout has to stay at the step that it has reached. It waits for the pause and the
// checks first, and then for a person if the step is manual.
func staysAtStep(w *reconcile.Work, c *object.CanaryStatus, pause object.Duration, passed, manual bool) bool {
	if w.WaitsUntil(w.DeadlineAfter(c.Since, pause.D())) || !passed {
		return true
	}
	c.Waits = manual
	return manual
}

// abandonedCanary returns the status of a canary whose version is being replaced: its weight falls
// with its pods. Without a weight each of them would count like any other pod.
func (r *deploymentReconciler) abandonedCanary() *object.CanaryStatus {
	c := r.status.Canary
	if c == nil || c.Set == r.name || c.Zones > 0 { // by zones no version has a weight
		return nil
	}
	for _, x := range r.versions {
		if x.set.Name == c.Set && x.counts.Pods > 0 {
			return &object.CanaryStatus{Set: c.Set, Step: c.Step, Weight: min(c.Weight, r.availablePercent(x))}
		}
	}
	return nil
}

// availablePercent returns the version's share of the available pods in percent; 0 if there are
// none.
func (r *deploymentReconciler) availablePercent(of *version) int {
	if of == nil {
		return 0
	}
	return of.counts.Available * 100 / max(r.status.Available, 1)
}

// stepTarget returns the number of pods of the last of the steps. Steps never reduce it.
func stepTarget(steps []object.CanaryStep, want int) int {
	n := 1
	for _, s := range steps {
		pods := (want*s.Weight + 99) / 100
		if s.Scale != (object.Amount{}) {
			pods = s.Scale.Of(want, true)
		}
		n = max(n, pods)
	}
	return min(n, want)
}

// provenVersion returns the version that was stable last, nil if it has no pods any more.
func (r *deploymentReconciler) provenVersion() *version {
	if x := r.versionNamed(r.status.Proven); x != nil && x.counts.Size > 0 {
		return x
	}
	return nil
}

// versionNamed returns the version with a replica set of that name, or nil.
func (r *deploymentReconciler) versionNamed(set string) *version {
	for _, x := range r.versions {
		if x.set.Name == set {
			return x
		}
	}
	return nil
}

// isAborted reports whether a person aborted the rollout and there is a version to return to.
func (r *deploymentReconciler) isAborted() bool {
	return r.wanted != nil && r.d.Spec.Aborted == r.name && r.name != r.status.Proven && r.versionNamed(r.status.Proven) != nil
}

// returnToProven replaces an aborted version by the one that was stable before, whatever on_failure
// says. A revision that is being applied is reverted, too.
func (r *deploymentReconciler) returnToProven(in rollout.Input) {
	st := &r.status
	if c := st.Canary; c != nil && (c.Step < len(r.d.Spec.Update.Steps) || r.d.Spec.Update.Strategy == "blue_green") {
		st.Canary = &object.CanaryStatus{Set: r.name, Step: c.Step} // its pods get only the connections that others cannot take
	} else {
		st.Canary = nil // too few old pods may be left to take all of them at once
	}
	if st.Reason != object.ReasonAborted {
		r.fail(&reconcile.Failure{Reason: object.ReasonAborted, Message: "aborted by hand; returning to " + st.Proven})
	}
	st.Phase = object.RolloutFailed
	r.wanted, r.name = r.versionNamed(st.Proven), st.Proven
	again := r.rolloutInput()
	again.Paused, again.Scaled = false, false
	step := rollout.Next(again)
	if r.stepAwaitsImages(step) {
		return
	}
	if r.shareShortfall(step); step.Changed || r.needsNewPlacement(step) {
		r.resizeSets(again, step)
	}
}

// shareShortfall gives unproven versions the connections for which the proven one has too few pods after a step, so that
// no ready pod is idle while others are overloaded. The canary gets no more than the weight of its next step, and a
// version that was replaced or aborted no more than it had.
func (r *deploymentReconciler) shareShortfall(step rollout.Step) {
	want, steps := r.d.Replicas(), r.d.Spec.Update.Steps
	if r.status.Canary == nil || r.d.Spec.Update.Strategy != "canary" || want == 0 {
		return
	}
	c, pods := *r.status.Canary, r.readyBySet(step)
	lacking := want - pods[r.status.Proven]
	share := func(set string, most int) int {
		if most == 0 {
			return 0
		}
		n := max(0, min(lacking, pods[set]))
		lacking -= n
		return min(most, (n*100+want-1)/want)
	}
	if c.Replaced = nil; c.Set == r.name {
		next := 100
		if c.Step < len(steps) {
			next = max(c.Weight, steps[c.Step].Weight)
		}
		c.Weight = max(c.Weight, share(c.Set, next))
	}
	for _, x := range r.versions {
		had, _ := traffic.Weight(r.d, x.set.Name)
		if x == r.wanted || x.set.Name == r.status.Proven {
			continue
		}
		if weight := share(x.set.Name, had); x.set.Name == c.Set {
			c.Weight = max(c.Weight, weight)
		} else if weight > 0 {
			if c.Replaced == nil {
				c.Replaced = map[string]int{}
			}
			c.Replaced[x.set.Name] = weight
		}
	}
	r.status.Canary = &c
}
