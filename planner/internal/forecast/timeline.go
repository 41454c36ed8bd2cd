package forecast

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/autoscale"
	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

const (
	// attention is for how long after a change the autoscaler decides as often as nodes measure. Otherwise it decides
	// as rarely as it may, which makes a long time cheap.
	attention = time.Minute
	// longestApply bounds an apply that never ends while schedules keep the cluster busy.
	longestApply = 31 * 24 * time.Hour
)

// Timeline is a cluster in virtual time with an autoscaler, which lives through applies and through the time between
// them. It reads no clock, so equal calls give equal states.
type Timeline struct {
	stopped func() error
	store   *state.Store
	each    object.Each
	now     time.Time

	scaler    *autoscale.Scaler
	curves    map[object.Ref]*loadCurve
	durations map[object.Ref]time.Duration // of the pods of jobs
	due       time.Time                    // of the next decisions
	changed   time.Time                    // when an autoscaled workload or its load last did
	activity  activities
}

// NewTimeline returns a timeline that begins at a time. From then on, only it may write to the store. It gives up
// when stopped returns an error.
func NewTimeline(stopped func() error, store *state.Store, from time.Time, each object.Each) *Timeline {
	v := store.Snapshot()
	return &Timeline{
		stopped: stopped, store: store, each: each, now: from, due: from, scaler: autoscale.NewScaler(v), activity: newActivities(v),
		curves: map[object.Ref]*loadCurve{}, durations: map[object.Ref]time.Duration{},
	}
}

// Now returns the virtual time.
func (t *Timeline) Now() time.Time { return t.now }

// Play replaces the load of a workload with a curve that begins now. The points must be ordered, and the first must
// be at zero. The curve begins again after each repeat, unless that is zero.
func (t *Timeline) Play(workload object.Ref, points []LoadPoint, repeat time.Duration) {
	t.curves[workload] = &loadCurve{began: t.now, points: points, repeat: repeat}
	t.due, t.changed = t.now, t.now
}

// SetDuration sets how long each pod of a job runs. Without it, they end at once.
func (t *Timeline) SetDuration(job object.Ref, d time.Duration) { t.durations[job] = d }

// TakeActivity returns what has happened to each workload since the previous call.
func (t *Timeline) TakeActivity() map[object.Ref]*Activity {
	out := t.activity
	t.activity = newActivities(t.store.Snapshot())
	return out
}

// Apply applies a plan that has its forecast, and returns as soon as it has been carried out or reverted. All
// durations of the model must be set.
func (t *Timeline) Apply(p *object.Plan, m NodeModel) (outcome, reason string) {
	t.followRenames(p)
	r := t.simulation(p, m)
	r.stopped = func() error {
		if r.now.Sub(r.from) > longestApply {
			return fmt.Errorf("the apply had not ended after %s", object.Duration(longestApply))
		}
		return t.stopped()
	}
	r.carryOut(p)
	return r.outcome, r.reason
}

// AdvanceTo lets the time pass until end. What is due exactly then is left to the next call. All durations of the
// model must be set.
func (t *Timeline) AdvanceTo(end time.Time, m NodeModel) error {
	if !t.now.Before(end) {
		return nil
	}
	r := t.simulation(&object.Plan{}, m)
	r.nodes.addPods(t.store.Snapshot())
	for r.reconcileAll() {
		r.scheduleCopies()
		if r.reportGrowth() || r.reportInstances() {
			continue
		}
		next, ok := r.nextTime()
		if !ok || next.After(end) {
			next = end
		}
		if next = t.nextStop(next); next.Equal(end) {
			t.decideBefore(r, end)
			return nil
		}
		t.moveTo(r, next)
	}
	if err := t.stopped(); err != nil {
		return err
	}
	return fmt.Errorf("at %s, the controllers were still making changes after %d steps", t.now.Format(time.RFC3339), r.budget.limit)
}

// decideBefore ends a simulation. The load may change then, so the autoscaler has to see the last moment of the old one.
func (t *Timeline) decideBefore(r *simulation, end time.Time) {
	t.moveTo(r, latest(t.now, end.Add(-time.Nanosecond)))
	t.decide(r)
	r.reconcileAll()
	t.now = end
}

func (t *Timeline) simulation(p *object.Plan, m NodeModel) *simulation {
	r := newSimulation(nil, t.store, p, t.now, m, t.each)
	r.stopped, r.keepsState, r.timeline, r.nodes.durations = t.stopped, true, t, t.durations
	r.queue.Omit(controller.ForNodesOnly)
	return r
}

// followRenames gives the workloads that a plan renames the loads of their former names.
func (t *Timeline) followRenames(p *object.Plan) {
	for i := range p.Changes {
		c := &p.Changes[i]
		if !c.Moved() {
			continue
		}
		if curve, ok := t.curves[c.From]; ok && t.curves[c.Ref] == nil {
			t.curves[c.Ref] = curve
		}
		if d, ok := t.durations[c.From]; ok && t.durations[c.Ref] == 0 {
			t.durations[c.Ref] = d
		}
	}
}

// nextStop returns the time of the next decisions if that is before next, and otherwise next.
func (t *Timeline) nextStop(next time.Time) time.Time {
	if t.scaler.Len() > 0 && t.due.Before(next) {
		return latest(t.due, t.now)
	}
	return next
}

// moveTo sets the clock, and lets the nodes and the autoscaler do what is due. The budget is for one moment here,
// since the time has a limit of its own.
func (t *Timeline) moveTo(r *simulation, next time.Time) {
	if next.After(r.now) {
		r.budget.own = 0
	}
	r.budget.spend(false)
	r.now, t.now = next, next
	r.reportStatuses()
	if !t.due.After(t.now) {
		t.decide(r)
	}
}

// decide runs the autoscaler, and sets the time of its next run.
func (t *Timeline) decide(r *simulation) {
	if t.scaler.Len() == 0 {
		return
	}
	v := t.store.Snapshot()
	for _, c := range t.scaler.Decide(v, measure(v, t.curves, t.now), t.now) {
		_ = r.apply(c) // a refused decision is made again
		ref := c.Changes[0].Ref
		if w := r.log.workloads[ref]; w != nil {
			o, _ := t.store.Snapshot().Get(ref)
			w.want = query.DesiredPods(o)
		}
	}
	period := autoscale.MaxGap
	if t.now.Sub(t.changed) < attention {
		period = object.LoadPeriod
	}
	t.due = t.now.Truncate(period).Add(period) // schedules begin at full minutes
	for _, c := range t.curves {
		at, ok := c.nextPoint(t.now)
		if last := at.Add(-time.Nanosecond); last.After(t.now) {
			at = last // the stabilization window counts from the last moment of a load
		}
		if ok && at.Before(t.due) {
			t.due = at
		}
	}
}

// observe notes what a write has changed.
func (t *Timeline) observe(events []state.Event) {
	t.scaler.Observe(events)
	for i := range events {
		t.activity.record(&events[i])
		if object.AutoscaleOf(events[i].After) != nil {
			t.changed = t.now
			if soon := t.now.Add(object.LoadPeriod); soon.Before(t.due) {
				t.due = soon
			}
		}
	}
}

// lookAhead returns how long after the last change of a pod the simulation waits for more. In a timeline, the time
// after a finished plan belongs to the caller.
func (r *simulation) lookAhead() time.Duration {
	if r.timeline != nil && !r.hasWorkLeft() {
		return 0
	}
	return r.nodes.model.Deadline
}

// hasWorkLeft reports whether a revision is open, or pods in the scope have yet to start, stop or move.
func (r *simulation) hasWorkLeft() bool {
	v := r.fork.Snapshot()
	for _, ref := range r.revisions {
		if rev, ok := state.Find[*object.Revision](v, ref); ok && !rev.Status.Phase.Final() {
			return true
		}
	}
	for ref, w := range r.log.workloads {
		if w.watched && !w.gone && w.ready < w.want && !r.log.displaced[ref] {
			return true
		}
	}
	for ref := range r.log.scope {
		for p := range v.PodsFor(ref) {
			if !v.Leaving(p) || !query.Live(p) {
				continue
			}
			if b, limited := v.BudgetFor(p); !limited || b.Spare() > 0 {
				return true
			}
		}
	}
	return r.isRolling()
}
