package autoscale

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
)

// Author is the author of the decisions.
const Author = "autoscaler"

const (
	// Period is how often the leader decides.
	Period = time.Second
	// MaxGap is the longest time between two calls of Decide. After a longer one the load in between is unknown,
	// and the stabilization window begins again.
	MaxGap = 30 * time.Second
	// problemPatience is how long a problem has to last, or to be gone, before the status says so.
	problemPatience = 15 * time.Second
	// roomRetry is how long a workload for which there is no room waits before it looks again.
	roomRetry = 5 * time.Second
)

// Scaler decides for all autoscaled workloads of a cluster. It is not safe for concurrent use.
type Scaler struct {
	workloads map[object.Ref]*history
	order     []object.Ref // sorted keys of workloads; nil when they have changed
	scheduler *scheduler.Scheduler
	quotas    controller.Quotas // of the current call of Decide
	last      *state.Snapshot   // of the last call
	search    dataSearch
}

// history is what a Scaler remembers of a workload.
type history struct {
	created, version uint64
	starts           []object.Schedule
	last             time.Time // of the last decision
	window           window
	warmth           warmth
	pods             []*object.Pod // nil unless they are known to be current
	differsSince     time.Time     // since when the problem is another than that of the status
	full             string        // why no more pods have fitted
	fullAt           time.Time
}

// NewScaler returns a Scaler for the workloads of a snapshot. Pass all later events to Observe.
func NewScaler(v *state.Snapshot) *Scaler {
	s := &Scaler{workloads: map[object.Ref]*history{}, scheduler: scheduler.New()}
	for _, kind := range object.Workloads() {
		if kind.Rolls() {
			for o := range v.List(kind) {
				s.track(o.Ref(), o)
			}
		}
	}
	return s
}

// Observe notes which workloads begin or cease to be autoscaled.
func (s *Scaler) Observe(events []state.Event) {
	for i := range events {
		if e := &events[i]; e.Part != object.PartStatus && object.AutoscaleOf(e.Before) != object.AutoscaleOf(e.After) {
			s.track(e.Ref, e.After)
		}
	}
}

func (s *Scaler) track(ref object.Ref, o object.Object) {
	switch {
	case object.AutoscaleOf(o) == nil:
		delete(s.workloads, ref)
		s.last = nil // there may be no further call that replaces it
	case s.workloads[ref] == nil:
		s.workloads[ref] = &history{}
	}
	s.order = nil
}

// Len returns the number of autoscaled workloads.
func (s *Scaler) Len() int { return len(s.workloads) }

// Decide returns a changeset for each workload whose number of pods or whose problem has to change. A changeset that
// is refused is made again by a later call.
func (s *Scaler) Decide(v *state.Snapshot, m Measurements, now time.Time) (out []object.Changeset) {
	if s.order == nil {
		s.order = slices.SortedFunc(maps.Keys(s.workloads), object.Ref.Compare)
	}
	s.search.follow(v, now)
	s.scheduler.ShareRoom()
	s.quotas = controller.NewQuotas(v)
	samePods := s.last != nil && v.SameObjects(s.last, object.KindPod) && v.SameObjects(s.last, object.KindReplicaSet)
	s.last = v
	for _, ref := range s.order {
		if !samePods {
			s.workloads[ref].pods = nil
		}
		w, ok := state.Find[object.Workload](v, ref)
		if !ok || object.AutoscaleOf(w) == nil {
			continue
		}
		if r, _ := w.Rollout(); r.Status.Scale != nil { // otherwise its controller has yet to see it
			if next := s.decide(v, w, s.workloads[ref], m, now); next != nil {
				out = append(out, record(v, w, next, now))
			}
		}
	}
	return out
}

// decide returns the next scale status of a workload, or nil if it stays as it is.
func (s *Scaler) decide(v *state.Snapshot, w object.Workload, h *history, m Measurements, now time.Time) *object.ScaleStatus {
	r, _ := w.Rollout()
	a, was := r.Autoscale, r.Status.Scale
	current, _ := w.Pods()
	h.follow(w, current, now)
	if h.pods == nil {
		h.pods = slices.Collect(v.PodsFor(w.Ref()))
	}
	seen := observe(v, w, h.pods, &h.warmth, now)
	if object.HoldOf(w) != nil {
		h.window = window{{current, now}} // a full window begins with the release
		return nil
	}
	list := seen.estimates(w, h.starts, m)
	var highest *estimate
	var problems []string
	if seen.stranded != "" {
		problems = append(problems, seen.stranded)
	}
	wanted := a.Min
	for i := range list {
		e := &list[i]
		if highest == nil || e.Replicas > highest.Replicas {
			highest, wanted = e, max(e.Replicas, a.Min)
		}
		if e.problem != "" {
			problems = append(problems, e.Target+": "+e.problem)
		}
	}
	if wanted <= current && a.MeasuresPods() && len(seen.serving) == 0 && len(seen.stalled) > 0 {
		problems = append(problems, "no pod is ready, so the measurements may not show the load")
	}
	if wanted > a.Max {
		problems = append(problems, fmt.Sprintf("the load needs more than the maximum of %d", a.Max))
	}
	// A recommendation beyond the current number counts only once the workload has grown, and by then it is made again.
	next, full := min(current, a.Limit(h.window.add(min(wanted, current), now, a.ScaleDownAfter.D()))), ""
	if next < current && w.Owns() == object.KindPod {
		next = min(current, seen.membersFor(next))
	}
	if next < current {
		if fewest := min(current, fewestDuringRelease(v, w)); next < fewest {
			next, problems = fewest, append(problems, fmt.Sprintf("it keeps %d pods until its release has ended, so that one is always ready", fewest))
		}
	}
	wanted = a.Limit(wanted)
	if most := controller.MembersWithoutHold(v, w, max(wanted, current)); most < max(wanted, current) {
		wanted, problems = min(wanted, most), append(problems, "new members wait for a revision that is about to delete the set or change its volumes")
	}
	if wanted > current && s.search.delays(w, now) {
		wanted, problems = current, append(problems, "new members wait until the nodes have reported the data of volumes that the recovered state lacks")
	}
	if wanted > current {
		if next, full = s.grow(v, w, h, wanted, now); full != "" {
			problems = append(problems, "no more pods fit: "+full)
		}
		h.window.add(next, now, a.ScaleDownAfter.D())
	}
	problem := h.lastingProblem(was.Problem, strings.Join(problems, "; "), now)
	if next == current {
		if problem == was.Problem {
			return nil
		}
		same := *was
		same.Problem = problem
		return &same
	}
	decision := &object.ScaleStatus{Replicas: next, From: current, At: now, Problem: problem, Reason: "no schedule is active"}
	for i := range list {
		list[i].Text = list[i].describe(current)
		decision.Readings = append(decision.Readings, list[i].ScaleReading)
	}
	if highest != nil {
		decision.Reason = highest.Text
	}
	if full != "" {
		decision.Reason += fmt.Sprintf("; %d would be needed, but no more fit", wanted)
	}
	return decision
}

// follow updates a history to the current specification, and restarts its window if the recent load is unknown.
func (h *history) follow(w object.Workload, current int, now time.Time) {
	head, a := w.Head(), object.AutoscaleOf(w)
	if gap := now.Sub(h.last); h.created != head.Created || gap > MaxGap || gap < 0 {
		*h = history{created: head.Created, window: window{{current, now}}}
	}
	if h.last = now; h.version != head.Version || len(h.starts) != len(a.Schedules) {
		h.version, h.starts, h.full = head.Version, make([]object.Schedule, len(a.Schedules)), ""
		for i := range a.Schedules {
			h.starts[i], _ = a.Schedules[i].Starts() // validation has refused a wrong one, and the zero value never starts
		}
	}
}

// grow returns how many of the wanted pods a workload can have, and why not more. Pods that fit nowhere would serve
// no load, but fail a rollout and block the next plan.
func (s *Scaler) grow(v *state.Snapshot, w object.Workload, h *history, wanted int, now time.Time) (int, string) {
	current, _ := w.Pods()
	if h.full != "" && now.Sub(h.fullAt) < roomRetry {
		return current, h.full
	}
	limited := w
	if h.full != "" { // it has been waiting for room, and must not take what a rollout gives up for a moment
		limited = withoutContendedNodes(v, w)
	}
	fit, why := Fit(s.scheduler, s.quotas, v, limited, wanted)
	if limited != w && why != "" {
		why = h.full
	}
	if h.full = ""; fit <= current {
		h.full, h.fullAt = why, now
	}
	s.quotas.Take(w, max(fit-current, 0))
	return max(fit, current), why
}

// lastingProblem returns the problem that the status should have.
func (h *history) lastingProblem(stored, seen string, now time.Time) string {
	if seen == stored {
		h.differsSince = time.Time{}
		return stored
	}
	if h.differsSince = cmp.Or(h.differsSince, now); now.Sub(h.differsSince) < problemPatience {
		return stored
	}
	h.differsSince = now // its text may keep changing
	return seen
}

// record returns the changeset that stores a scale status, with its events.
func record(v *state.Snapshot, w object.Workload, next *object.ScaleStatus, now time.Time) object.Changeset {
	after := w.Clone().(object.Workload)
	r, _ := after.Rollout()
	current, _ := w.Pods()
	c := object.Changeset{Author: Author, Reason: "autoscaling of " + w.Head().Name, Time: now}
	c.Expect = []object.Expectation{{Ref: w.Ref(), Version: w.Head().Version}}
	was := r.Status.Scale
	r.Status.Scale = next
	c.UpdateStatus(w, after)
	if want, _ := after.Pods(); want != current {
		state.Tell(v, &c, w.Ref(), object.EventSpec{Level: "info", Reason: "autoscaled", Message: fmt.Sprintf("from %d to %d: %s", current, want, next.Reason), Source: Author, Last: now})
	}
	if next.Problem != "" && next.Problem != was.Problem {
		state.Tell(v, &c, w.Ref(), object.EventSpec{Level: "warning", Reason: "autoscale_problem", Message: next.Problem, Source: Author, Last: now})
	}
	return c
}
