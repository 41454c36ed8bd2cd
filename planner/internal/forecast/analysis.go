package forecast

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// noteRollout notes whether a rollout waits for a promotion, or has pending checks. Those that need the network are
// not measured here: the simulation assumes that they pass.
func (r *simulation) noteRollout(o object.Object) {
	if _, c := promotableRollout(o); c != nil && c.Waits && r.log.scope[o.Ref()] {
		r.waiting = append(r.waiting, o.Ref())
	}
	if d, ok := o.(*object.Deployment); ok && d.Status.Canary != nil {
		if delete(r.checks, d.Ref()); len(d.Pending()) > 0 {
			r.checks[d.Ref()] = true
		}
	}
}

// logChecks adds the checks of a deployment to the forecast, each once. Those that started before the simulation count
// only after the controllers have seen the plan, since the checks of replaced versions are over by then.
func (r *simulation) logChecks(v *state.Snapshot, of object.Ref, earlier bool) {
	d, ok := state.Find[*object.Deployment](v, of)
	if !ok || d.Status.Canary == nil || !r.log.scope[of] {
		return
	}
	for _, s := range d.Status.Canary.Checks {
		key, check := checkStart{of, s.Step, s.Name, s.Since.UnixNano()}, d.Spec.Update.Check(s.Step, s.Name)
		if check != nil && !r.loggedChecks[key] && (earlier && s.Open() || !s.Since.Before(r.from)) {
			r.loggedChecks[key] = true
			r.log.addCheck(v, d, check, &s, r.now, earlier)
		}
	}
}

// checkStart identifies one attempt of a check.
type checkStart struct {
	of         object.Ref
	step, name string
	since      int64
}

// checkProgress returns how many measurements a check has taken already, for the forecast.
func checkProgress(s *object.CheckStatus) string {
	out := fmt.Sprintf(", %d taken by now", s.Passed+s.Failed)
	if s.Times == 1 {
		out = ", under way"
	}
	if s.Inconclusive > 0 {
		out += fmt.Sprintf(", the last %d inconclusive", s.Inconclusive)
	}
	return out
}

// isInconclusive reports whether a revision is paused since a check is inconclusive. The simulation
// assumes that it will pass.
func isInconclusive(rev *object.Revision) bool {
	return rev.Status.Phase == object.RevisionPaused && rev.Status.Reason == object.ReasonInconclusive
}

// passTime returns when the simulation lets a pending check pass; zero if it has all its
// measurements.
func (r *simulation) passTime(p object.Pending) time.Time {
	left := 1 - p.Runs
	if p.Times > 0 {
		left = p.Times - p.Passed - p.Failed
	}
	if left <= 0 {
		return time.Time{}
	}
	return controller.Uptime(r.fork.Snapshot()).Due(&p.CheckStatus, p.Check, r.now).Add(time.Duration(left-1) * p.Check.Interval.D())
}

// nextCheckTime returns when the next check passes; false if none is pending.
func (r *simulation) nextCheckTime() (next time.Time, ok bool) {
	v := r.fork.Snapshot()
	for ref := range r.checks {
		d, there := state.Find[*object.Deployment](v, ref)
		if !there {
			continue
		}
		for _, p := range d.Pending() {
			if at := r.passTime(p); p.Check.Networked() && !at.IsZero() && (!ok || at.Before(next)) {
				next, ok = at, true
			}
		}
	}
	return next, ok
}

// passChecks lets the checks pass whose time has come.
func (r *simulation) passChecks() {
	v := r.fork.Snapshot()
	for _, ref := range sortedRefs(r.checks) {
		d, ok := state.Find[*object.Deployment](v, ref)
		if !ok {
			delete(r.checks, ref)
			continue
		}
		st, some := d.Status, false
		for _, p := range d.Pending() {
			at := r.passTime(p)
			if !p.Check.Networked() || at.IsZero() || at.After(r.now) {
				continue
			}
			p.Check, some = withoutFailureLimit(p.Check), true
			for n := max(1, p.Times-p.Passed-p.Failed); n > 0; n-- {
				next := d.Clone().(*object.Deployment)
				next.Status = st
				st = *next.Measured(p, object.Measurement{At: r.now, Result: object.ResultPassed})
			}
		}
		if some {
			setStatus(r, d, &st)
		}
	}
}

// withoutFailureLimit returns a check that passes whatever failed before the simulation.
func withoutFailureLimit(c *object.Check) *object.Check {
	x := *c
	x.FailureLimit = max(x.FailureLimit, x.Count)
	return &x
}

// addCheck adds a step for a check that starts or continues, with the assumption that it passes.
func (b *recorder) addCheck(v *state.Snapshot, d *object.Deployment, c *object.Check, s *object.CheckStatus, now time.Time, earlier bool) {
	how := fmt.Sprintf("%d measurements, one each %s", s.Times, c.Interval)
	switch {
	case s.Times == 0:
		how = fmt.Sprintf("one measurement each %s until %s is complete", c.Interval, d.Name)
	case c.Run != nil && s.Times == 1:
		how = "one run"
	case s.Times == 1:
		how = fmt.Sprintf("one measurement after %s", c.Interval)
	}
	if earlier {
		how += checkProgress(s)
	}
	w := b.workload(v, d.Ref())
	b.steps = append(b.steps, object.ForecastStep{
		At: object.Duration(now.Sub(b.from)), Wave: b.wave[d.Ref()], Op: object.StepCheck, Ref: d.Ref(), Workload: d.Ref(), Ready: w.ready, Want: w.want,
		Note: fmt.Sprintf("continues if check %s passes: %s (the forecast assumes that it passes)", s.Name, how),
	})
}

func sortedRefs(set map[object.Ref]bool) []object.Ref {
	return slices.SortedFunc(maps.Keys(set), object.Ref.Compare)
}
