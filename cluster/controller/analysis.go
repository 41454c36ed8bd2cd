package controller

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// checkResults holds what the checks of a rollout have found in one reconciliation.
type checkResults struct {
	failure           *reconcile.Failure // why the rollout stops: a failed check, otherwise an inconclusive one
	neededPods        []string           // names of the pods that checks need now
	pending           bool               // a background check, or one after a switch, has to pass before the rollout can end
	passedAfterSwitch bool               // the checks after a switch have passed
}

// stoppedByCheck reports whether a rollout is stopped because of a check: it resumes when the check
// allows it.
func stoppedByCheck(reason string) bool {
	return reason == object.ReasonCheck || reason == object.ReasonInconclusive
}

// runChecks starts the checks of a step or of a switch, and takes the measurements that can be read
// from the state. The step is "" for background checks and for those before a switch. It reports
// whether all have passed. The leader writes measurements that need the network into the status.
func (r *deploymentReconciler) runChecks(c *object.CanaryStatus, step string, checks []object.Check, beside bool) (passed bool) {
	if r.d.Replicas() == 0 {
		return true // there will never be a pod to measure
	}
	passed = true
	for i := range checks {
		check := &checks[i]
		at := slices.IndexFunc(c.Checks, func(s object.CheckStatus) bool { return s.Step == step && s.Name == check.Name })
		var s object.CheckStatus
		if at >= 0 {
			s = c.Checks[at]
		} else {
			s = object.CheckStatus{Name: check.Name, Step: step, Phase: object.CheckRunning, Since: r.Now, Base: r.countRestarts()}
		}
		s.Times = check.Times(beside)
		if s.Open() && !check.Networked() {
			r.measure(check, &s)
		}
		if at >= 0 {
			if s != c.Checks[at] {
				c.Checks = slices.Clone(c.Checks) // the old one is the snapshot's
				c.Checks[at] = s
			}
		} else {
			c.Checks = append(slices.Clone(c.Checks), s)
		}
		passed = passed && s.Phase == object.CheckPassed
		if beside && s.Phase != object.CheckPassed && (s.Times > 0 || s.Runs == 0 || s.Inconclusive > 0) {
			r.checks.pending = true // a check that has never answered has not passed
		}
		r.noteCheckFailure(check, &s)
	}
	return passed
}

// noteCheckFailure records a check that stops the rollout.
func (r *deploymentReconciler) noteCheckFailure(check *object.Check, s *object.CheckStatus) {
	where := "check " + s.Name
	switch {
	case s.Step == object.AfterSwitch && r.d.Spec.Update.Strategy == "blue_green":
		where += " after the switch"
	case s.Step != "":
		where += " of step " + s.Step
	}
	switch {
	case s.Phase == object.CheckFailed:
		r.checks.failure = &reconcile.Failure{Reason: object.ReasonCheck, Message: fmt.Sprintf("%s: %s (%s failed, %d may)", where, s.Message, reconcile.Plural(s.Failed, "measurement"), check.FailureLimit)}
	case s.Phase == object.CheckInconclusive && r.checks.failure == nil:
		r.checks.failure = &reconcile.Failure{Reason: object.ReasonInconclusive, Message: fmt.Sprintf("%s is inconclusive: %s; the rollout continues when it has a result", where, s.Message)}
	}
}

// measure takes a measurement that can be read from the state, if one is due.
func (r *deploymentReconciler) measure(check *object.Check, s *object.CheckStatus) {
	due := Uptime(r.State).Due(s, check, r.Now)
	if r.WaitsUntil(due) {
		return
	}
	var m object.Measurement
	switch {
	case check.Run != nil:
		var over bool
		if m, over = r.runCheckPod(check, s); !over {
			return
		}
	case r.wanted == nil || r.wanted.counts.Size == 0:
		m = object.Inconclusive("there is no pod of the new version")
	case check.Signal.Metric == object.SignalReadiness:
		size := r.wanted.counts.Size
		share := float64(r.wanted.ready) / float64(size)
		m = check.Judge(object.Reading{Number: share, Words: fmt.Sprintf("%d of %s ready", r.wanted.ready, reconcile.Plural(size, "pod"))})
	default:
		n := max(0, r.countRestarts()-s.Base)
		m = check.Judge(object.Reading{Number: float64(n), Words: reconcile.Plural(n, "restart")})
	}
	m.At = r.Now
	s.Record(check, m)
	if s.Open() {
		r.WakeAt(Uptime(r.State).Due(s, check, r.Now))
	}
}

// countRestarts returns the container restarts of the wanted version.
func (r *deploymentReconciler) countRestarts() int {
	n := 0
	if r.wanted != nil {
		for p := range r.State.PodsOf(r.wanted.set.Ref()) {
			for i := range p.Status.Containers {
				n += p.Status.Containers[i].Restarts
			}
		}
	}
	return n
}

// checkPodName returns the name of the pod that takes a check's next measurement. It keeps to the
// maximum length of names.
func (r *deploymentReconciler) checkPodName(s *object.CheckStatus) string {
	step := s.Step
	if step != "" {
		step += "-"
	}
	name := r.name + "-" + step + s.Name + "-" + strconv.Itoa(s.Runs+1)
	if len(name) > 63 {
		name = r.name[:min(len(r.name), 54)] + "-" + object.Digest(name)[:8]
	}
	return name
}

// runCheckPod runs a pod to its end and returns its result as a measurement. over is false while it
// runs.
func (r *deploymentReconciler) runCheckPod(check *object.Check, s *object.CheckStatus) (m object.Measurement, over bool) {
	ref := object.Ref{Kind: object.KindPod, Namespace: r.d.Namespace, Name: r.checkPodName(s)}
	p, ok := state.Find[*object.Pod](r.State, ref)
	if ok && (p.Spec.Stop || p.Owner != r.d.Ref() || p.CreatedAt.Before(s.Since)) {
		if p.Owner != r.d.Ref() {
			return object.Inconclusive("there is another pod %s already", p.Name), true
		}
		return m, false // from an earlier attempt; its end wakes this deployment
	}
	r.checks.neededPods = append(r.checks.neededPods, ref.Name)
	if !ok {
		r.createCheckPod(check, ref)
		return m, false
	}
	limit := check.Run.Timeout.D()
	switch p.Status.Phase {
	case object.PodSucceeded:
		return object.Measurement{Result: object.ResultPassed, Value: "exit code 0"}, true
	case object.PodLost, object.PodStopped:
		return object.Inconclusive("pod %s is %s", p.Name, p.Status.Phase), true
	case object.PodFailed:
		failure := health.DescribePod(p)
		if Uptime(r.State).Interrupted(p.CreatedAt, p.Status.Since) {
			return object.Inconclusive("pod %s ended during an outage of the cluster", p.Name), true
		}
		if b := health.FailedContainer(p); b == nil || b.ExitCode == 0 {
			return object.Inconclusive("%s", failure.Message), true
		}
		return object.Measurement{Result: object.ResultFailed, Value: "exit code " + strconv.Itoa(health.FailedContainer(p).ExitCode), Message: failure.Message}, true
	}
	if f, failing := health.PodFailure(r.Work, p); failing {
		return object.Inconclusive("%s", f.Message), true
	}
	since, started := p.CreatedAt, !p.Status.Started.IsZero()
	if started {
		since = p.Status.Started
	}
	if r.WaitsUntil(r.DeadlineAfter(since, limit)) {
		return m, false
	}
	if started {
		return object.Measurement{Result: object.ResultFailed, Message: fmt.Sprintf("pod %s did not end within %s", p.Name, check.Run.Timeout)}, true
	}
	return object.Inconclusive("pod %s did not start within %s: %s", p.Name, check.Run.Timeout, health.DescribePod(p).Message), true
}

// createCheckPod creates the pod of one measurement.
func (r *deploymentReconciler) createCheckPod(check *object.Check, ref object.Ref) {
	t := check.Run.Pod
	t.Restart = "never"
	t.Containers = slices.Clone(t.Containers)
	for i := range t.Containers {
		env := map[string]object.Text{"BERTH_SET": object.Text(r.name), "BERTH_STABLE": object.Text(r.status.Proven)}
		maps.Copy(env, t.Containers[i].Env)
		t.Containers[i].Env = env
	}
	r.SetReason("%s runs check %s", r.d.Name, check.Name)
	r.Changes.Create(&object.Pod{
		Meta:   object.Meta{Kind: object.KindPod, Namespace: ref.Namespace, Name: ref.Name, Labels: t.Labels, Stack: r.d.Stack, Owner: r.d.Ref()},
		Spec:   object.PodSpec{Pod: &t},
		Status: object.PodStatus{Phase: object.PodPending, Since: r.Now},
	})
}

// stopUnneededCheckPods stops pods of checks whose results are no longer needed.
func (r *deploymentReconciler) stopUnneededCheckPods() {
	for _, p := range r.checkPods {
		if !slices.Contains(r.checks.neededPods, p.Name) {
			r.StopPod(p, "its check no longer needs it", spare.Removal)
		}
	}
}

// pauseInconclusive pauses the rollout because of an inconclusive check.
func (r *deploymentReconciler) pauseInconclusive(f *reconcile.Failure) {
	st := &r.status
	st.Phase, st.Reason, st.Message, st.LastLog = object.RolloutPaused, f.Reason, f.Message, nil
	r.SetReason("%s is paused: %s", r.d.Name, f.Reason)
	r.RecordEvent(r.d.Ref(), reconcile.LevelWarning, "rollout_paused", "%s", f.Message)
}

// checkFailureIsOver reports whether the check that stopped the rollout no longer does: it has
// another result now, or a pod has failed in the meantime.
func (r *deploymentReconciler) checkFailureIsOver() bool {
	st := &r.status
	return stoppedByCheck(st.Reason) && (r.checks.failure == nil || r.checks.failure.Reason != st.Reason || st.Reason == object.ReasonInconclusive && r.versionFailure() != nil)
}

// runBackgroundChecks runs the checks that last for the whole rollout, beginning when the first
// step is reached. running is false if something other than a check has stopped the rollout;
// promoted is true if a person has overridden the checks.
func (r *deploymentReconciler) runBackgroundChecks(c *object.CanaryStatus) (running, promoted bool) {
	u := &r.d.Spec.Update
	running = r.status.Reason == "" || stoppedByCheck(r.status.Reason)
	promoted = r.d.Spec.Promoted == c.Token()
	// With --skip-steps, the steps are over before there is a pod to measure.
	measurable := len(c.Checks) > 0 || r.wanted != nil && r.wanted.counts.Available > 0
	begun := !c.Since.IsZero() || c.Step > 0 && measurable
	if running && begun {
		if promoted {
			c.Checks = r.restartOrPassChecks(c.Checks, c.Step >= len(u.Steps))
		}
		r.runChecks(c, "", u.Checks, true)
	}
	return running, promoted
}

// backgroundChecks returns the checks that continue after a step is done.
func backgroundChecks(checks []object.CheckStatus) []object.CheckStatus {
	var out []object.CheckStatus
	for _, s := range checks {
		if s.Step == "" {
			out = append(out, s)
		}
	}
	return out
}

// restartOrPassChecks updates the background checks when a person promotes the rollout: those that
// have stopped it start again, or after the last step count as passed.
func (r *deploymentReconciler) restartOrPassChecks(checks []object.CheckStatus, last bool) []object.CheckStatus {
	checks = slices.Clone(checks)
	for i, s := range checks {
		switch {
		case s.Step != "" || s.Phase == object.CheckPassed:
		case last:
			checks[i].Phase = object.CheckPassed
		case s.Phase != object.CheckRunning:
			checks[i] = object.CheckStatus{Name: s.Name, Phase: object.CheckRunning, Since: r.Now, Base: r.countRestarts()}
		}
	}
	return checks
}
