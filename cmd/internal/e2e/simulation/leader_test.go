package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/autoscale"
	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

// leader is what one term of a leading master keeps in memory.
type leader struct {
	queue     *controller.Queue
	scheduler *scheduler.Scheduler
	binder    scheduler.Binder
	podsDue   bool
	stops     controller.StopGate
	heldUntil time.Time // when a preemption that the gate has held back is tried again
	scaler    *autoscale.Scaler
	decides   time.Time // when the scaler runs next

	// proposed are the writes of a round that have not been committed yet, and seen is the state
	// from which they were computed.
	proposed []write
	seen     *state.Snapshot
}

// write is the result of a controller for one key.
type write struct {
	controller controller.Controller
	key        object.Ref
	changes    object.Changeset
	stops      stopping
	done       func(error)
}

func newLeader(v *state.Snapshot) *leader {
	l := &leader{queue: controller.NewQueue(controller.All()), scheduler: scheduler.New(), podsDue: true, scaler: autoscale.NewScaler(v)}
	l.queue.Seed(v)
	return l
}

func (l *leader) observe(v *state.Snapshot, events []state.Event) {
	l.queue.Observe(v, events)
	l.scaler.Observe(events)
	l.podsDue = l.podsDue || slices.ContainsFunc(events, l.binder.Concerns)
}

func (w *world) gate() *controller.StopGate {
	w.leader.stops.LastReport = w.lastReport
	return &w.leader.stops
}

// idleQueue returns a copy of the queue if it has only alarms, and otherwise nil.
func (l *leader) idleQueue() *controller.Queue {
	if l.queue.Len() > 0 || len(l.proposed) > 0 {
		return nil
	}
	return l.queue.Clone()
}

// reconcile runs the controllers for all waiting keys on one snapshot, as a master does, so that
// their writes can conflict with each other.
func (w *world) reconcile() {
	l, v := w.leader, w.state()
	l.seen = v
	for {
		c, key, ok := l.queue.Next(w.now)
		if !ok {
			return
		}
		r, err := c.Reconcile(v, key, w.now)
		w.require("no controller fails", checkResult(c, key, r, err))
		l.queue.WakeAt(c, key, r.Wake)
		if r.Changes.Empty() {
			if !r.Wake.IsZero() && !r.Wake.After(w.now) {
				w.require("the cluster comes to rest", fmt.Errorf("the %s controller wakes %s at once, again and again", c.Name(), key))
				return
			}
			l.queue.Succeeded(c, key)
			continue
		}
		if r.Changes.Author == "" {
			r.Changes.Author = "controller/" + c.Name()
		}
		done, retry := w.gate().Admit(v, r, w.now)
		if done == nil {
			w.counts["stop held back"]++
			l.queue.WakeAt(c, key, retry)
			continue
		}
		l.proposed = append(l.proposed, write{c, key, r.Changes, w.noteStops(v, r.Changes), done})
	}
}

func checkResult(c controller.Controller, key object.Ref, r controller.Result, err error) error {
	if err != nil {
		return fmt.Errorf("the %s controller fails on %s: %w", c.Name(), key, err)
	}
	if r.Changes.Empty() {
		return nil
	}
	outputs := c.Outputs()
	for _, x := range r.Changes.Changes {
		if !slices.Contains(outputs, x.Ref.Kind.Base()) {
			return fmt.Errorf("the %s controller may not write %s", c.Name(), x.Ref)
		}
	}
	return nil
}

// commitProposed commits the writes of the last round, and reports whether there were any.
func (w *world) commitProposed() bool {
	l := w.leader
	writes := l.proposed
	if l.proposed = nil; len(writes) == 0 {
		return false
	}
	batch := make([]object.Changeset, len(writes))
	for i, x := range writes {
		batch[i] = x.changes
		w.require("bystander stacks are untouched", bystandersAreUntouched(l.seen, x))
		w.require("originals stop last", w.originalsStopLast(l.seen, x))
		w.require("a rollout keeps its unavailable", rolloutKeepsItsLimit(l.seen, x, w.history.lowest))
	}
	before := w.state()
	var committed []stopping
	for i, err := range w.commit(batch) {
		x := writes[i]
		x.done(err)
		if err == nil {
			committed = append(committed, x.stops)
			l.queue.Succeeded(x.controller, x.key)
			l.queue.WakeAt(x.controller, x.key, w.now)
			continue
		}
		w.counts["conflict"]++
		_, alone := l.seen.Fork().Apply(l.seen.Index()+1, x.changes)
		refusal := l.queue.Refused(x.controller, x.key, err, w.now)
		w.require("no write is refused forever", noWriteIsRefusedForever(x.changes.Author+" for "+x.key.String(), err, alone != nil, refusal))
	}
	w.checkStops(before, committed...)
	return true
}

// schedule runs a round of the scheduler, and reports whether it has written anything.
func (w *world) schedule() bool {
	l := w.leader
	if !l.heldUntil.IsZero() && !w.now.Before(l.heldUntil) {
		l.podsDue = true
		l.heldUntil = time.Time{}
	}
	if w.state().PendingCount() == 0 {
		l.binder = scheduler.Binder{}
		return false
	}
	l.binder.ControllersBusy = l.queue.Len() > 0
	if at, ok := l.binder.NextWake(); !l.podsDue && (!ok || w.now.Before(at)) {
		return false
	}
	l.podsDue = false
	_, batches := l.binder.Place(l.scheduler, w.state(), w.now)
	for _, b := range batches {
		before := w.state()
		done, retry := w.gate().AdmitBatch(before, b.Changes, w.now)
		if done == nil {
			l.heldUntil = retry
			continue
		}
		stops := w.noteStops(before, b.Changes)
		err := w.write(b.Changes)
		done(err)
		if err == nil {
			w.checkStops(before, stops)
		}
		refusal, _ := l.binder.Done(w.state(), b, err, w.now)
		w.require("no write is refused forever", noWriteIsRefusedForever("the scheduler", err, true, refusal))
	}
	return len(batches) > 0 || l.binder.Postponed()
}

// round lets every part of the cluster work once, and reports whether any had something to write.
func (w *world) round() bool {
	busy := w.commitProposed()
	busy = w.schedule() || busy
	busy = w.runNodes() || busy
	w.reconcile()
	return busy || len(w.leader.proposed) > 0
}

// Limits beyond which the cluster is considered never to come to rest.
const (
	mostRounds  = 300 // at one moment
	longestWait = 3 * time.Hour
)

// work does everything that is due at the current time.
func (w *world) work() {
	index := w.state().Index()
	for n := 0; w.failure == nil && (w.round() || w.measureChecks() || w.controlInstances() || w.doStoreSteps() || w.resyncNodes() || w.chooseSources() || w.autoscale() || w.respread()); n++ {
		if n > mostRounds {
			var writers []string
			for _, x := range w.leader.proposed {
				writers = append(writers, x.key.String()+": "+x.changes.Reason)
			}
			w.require("the cluster comes to rest", fmt.Errorf("the controllers are still writing after %d rounds: %s", n, strings.Join(writers, "; ")))
		}
	}
	if w.state().Index() != index {
		w.require("endpoints list only ready pods", endpointsListReadyPods(w.state()))
		w.require("pods have the current values", podsHaveCurrentValues(w.state()))
	}
	w.require("services follow the true roles", w.servicesFollowRoles())
	w.endRelease()
}

// advance moves the clock to the next moment at which something is due, and does it. It returns
// false if nothing is due until the limit.
func (w *world) advance(limit time.Time) bool {
	next := limit.Add(1)
	consider := func(t time.Time) {
		if !t.IsZero() && t.Before(next) {
			next = t
		}
	}
	alarm, _ := w.leader.queue.NextWake()
	consider(alarm)
	consider(w.nextElection())
	consider(w.leader.heldUntil)
	if at, _ := w.leader.binder.NextWake(); at.After(w.now) {
		consider(at)
	}
	for _, m := range w.nodes {
		consider(m.next)
	}
	for n := range state.All[*object.Node](w.state(), object.KindNode) {
		if spreads := n.Status.Since.Add(timing.HoldDown); n.Status.Since.After(epoch) && spreads.After(w.now) {
			consider(spreads)
		}
	}
	for _, c := range w.pendingChecks() {
		consider(c.due)
	}
	if w.leader.scaler.Len() > 0 {
		consider(w.leader.decides)
	}
	w.require("stacks take turns", w.stacksTakeTurns())
	if next.Sub(w.now) > 5*time.Second {
		w.require("every revision ends", w.noRevisionMissesItsTurn())
	}
	if next.After(limit) || w.failure != nil {
		return false
	}
	if next.After(w.now) {
		w.now = next
	}
	w.work()
	return true
}

// pass lets some time pass.
func (w *world) pass(d time.Duration) {
	end := w.now.Add(d)
	for w.work(); w.advance(end); {
	}
	w.now = end
}

// comeToRest lets time pass until no rollout has moved for longer than its pauses and deadlines.
// Meanwhile people promote rollouts that wait for them.
func (w *world) comeToRest() {
	began := w.now
	w.lastActive = w.now
	for w.work(); w.failure == nil; {
		if w.promote() {
			w.work()
			continue
		}
		patience := 3 * time.Minute
		if len(w.history.unfinished) > 0 || isMoving(w.state()) {
			patience = 15 * time.Minute
		}
		limit := w.lastActive.Add(patience)
		if slices.ContainsFunc(w.nodes, (*machine).busy) || isBackingUp(w.state()) {
			limit = w.now.Add(patience) // a scheduled job has just started
		}
		if !w.advance(limit) {
			break
		}
		if w.now.Sub(began) > longestWait {
			w.require("the cluster comes to rest", fmt.Errorf("it is still changing after %s", longestWait))
		}
	}
	w.atRest = true
}

// pendingCheck is the next measurement of a check that the leader takes over the network.
type pendingCheck struct {
	deployment *object.Deployment
	object.Pending
	due time.Time
}

func (w *world) pendingChecks() []pendingCheck {
	var out []pendingCheck
	for d := range state.All[*object.Deployment](w.state(), object.KindDeployment) {
		for _, p := range d.Pending() {
			if p.Check.Networked() {
				out = append(out, pendingCheck{d, p, controller.Uptime(w.state()).Due(&p.CheckStatus, p.Check, w.now)})
			}
		}
	}
	return out
}

// measureChecks lets a measurement that is due pass.
func (w *world) measureChecks() bool {
	for _, x := range w.pendingChecks() {
		if !x.due.After(w.now) {
			c := object.Changeset{Author: "master"}
			c.SetStatus(x.deployment, x.deployment.Measured(x.Pending, object.Measurement{At: w.now, Result: object.ResultPassed}))
			return w.write(c) == nil
		}
	}
	return false
}

// controlInstances stands in for the controllers of resource types: it reports instances as ready,
// and as cleaned up when they are to be deleted.
func (w *world) controlInstances() bool {
	v, c := w.state(), object.Changeset{Author: "operator"}
	for in := range state.All[*object.Instance](v, object.KindResource) {
		t, ok := state.Find[*object.ResourceType](v, in.TypeRef())
		next := in.Clone().(*object.Instance)
		switch {
		case !in.Status.Deleting.IsZero() && !in.Status.Cleaned:
			next.Status.Cleaned = true
			c.UpdateStatus(in, next)
		case ok && t.Controlled(object.ReadyVariable) && in.Spec.Controlled[object.ReadyVariable] != "true":
			next.Spec.Controlled = map[string]object.Value{object.ReadyVariable: "true"}
			c.Update(in, next)
		}
	}
	return !c.Empty() && w.write(c) == nil
}
