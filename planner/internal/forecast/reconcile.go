package forecast

import (
	"cmp"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
)

// workItem is one key with the result of its controller.
type workItem struct {
	controller controller.Controller
	key        object.Ref
	others     bool // see isOthers
	result     controller.Result
	err        error
}

// reconcileAll runs controllers and scheduler until neither has anything to do at this moment, or
// the revision has failed; false if the simulation has to stop before.
func (r *simulation) reconcileAll() bool {
	for !r.budget.exhausted() && !r.needsBacklog && r.stopped() == nil {
		if r.queue.AddDue(r.now); r.queue.Len() > 0 {
			if r.reconcileBatch(); r.failed {
				return true
			}
		} else if !r.placePods() {
			return true
		}
	}
	return false
}

// placePods runs a round of the scheduler as the leader does; false if it has nothing to write.
func (r *simulation) placePods() bool {
	v := r.fork.Snapshot()
	if v.PendingCount() == 0 {
		return false
	}
	res, batches := r.binder.Place(r.scheduler, v, r.now)
	r.log.expectPreemptions(v, &res)
	r.log.addUnplaced(v, res.Unplaced)
	r.log.addExplanations(res.Explained, r.now)
	if len(batches) == 0 {
		if r.nodes.backlog != nil { // what a pod without room waits for depends on the other rollouts
			r.needsBacklog = true
		}
		return false
	}
	r.budget.spend(false)
	entry := make([]object.Changeset, len(batches))
	for i := range batches {
		entry[i] = stamped(batches[i].Changes, scheduler.Author, r.now)
	}
	starts := len(r.log.order.starts)
	events, errs := r.fork.ApplyOwned(v.Index()+1, entry)
	r.observe(events)
	r.log.order.sortRound(starts, &res.Changes)
	for i := range batches {
		_, records := r.binder.Done(r.fork.Snapshot(), batches[i], errs[i], r.now)
		for _, c := range records {
			_ = r.apply(stamped(c, scheduler.Author, r.now)) // it only informs
		}
	}
	return true
}

// maxBatch is how many keys are reconciled with one snapshot and written as one entry, as the
// masters group commits: a new snapshot costs more than a reconciliation.
const maxBatch = 4096

// minParallel is the number of keys from which on parallel reconciliation is faster.
const minParallel = 64

// reconcileBatch reconciles the next keys and writes their changes as one entry. Keys whose changes
// conflict with an earlier one of the same entry are reconciled again at once. As many of the next
// entries as there were conflicts have one key each: so a queue of writers for one object makes
// progress.
func (r *simulation) reconcileBatch() {
	v := r.fork.Snapshot()
	items, batch := r.items[:0], r.batch[:0]
	defer func() {
		clear(items) // the fork owns the changes now
		clear(batch)
		r.items, r.batch = items, batch
	}()
	most := maxBatch
	if r.conflicts > 0 {
		r.conflicts--
		most = 1
	}
	for len(items) < most && (len(items) == 0 || !r.queue.Rested()) {
		c, key, ok := r.queue.Next(r.now)
		if !ok {
			break
		}
		items = append(items, workItem{controller: c, key: key})
	}
	each := r.each
	if len(items) < minParallel {
		each = object.InOrder
	}
	_ = each(len(items), func(i int) error { // each item keeps its error
		item := &items[i]
		if item.others = r.isOthers(v, item.key); !r.skips(v, item.key, item.others) {
			item.result, item.err = item.controller.Reconcile(v, item.key, r.now)
		}
		return nil
	})
	writers := items[:0] // filtered in place
	defer r.recordRefusals()
	for _, t := range items {
		if r.now.After(r.from) || !t.result.Changes.Empty() { // a new queue looks at every object once
			r.budget.spend(t.others)
		}
		switch {
		case t.err != nil:
			r.noteRefusal(t, r.queue.Failed(t.controller, t.key, t.err, r.now))
			continue
		case !t.result.Wake.IsZero() && !t.result.Wake.After(r.now):
			t.result.Wake = r.now.Add(time.Nanosecond) // virtual time has to move on
		}
		if t.result.Changes.Empty() {
			r.queue.Succeeded(t.controller, t.key)
			r.queue.WakeAt(t.controller, t.key, t.result.Wake)
			continue
		}
		writers = append(writers, t)
		batch = append(batch, stamped(t.result.Changes, "controller/"+t.controller.Name(), r.now))
	}
	if len(batch) == 0 {
		return
	}
	r.noteCheckpoint(v, writers)
	events, errs := r.fork.ApplyOwned(v.Index()+1, batch)
	v = r.fork.Snapshot()
	_ = each(2, func(i int) error { // the two share nothing that either writes
		if i == 0 {
			r.recordEvents(v, events)
		} else {
			r.wakeControllers(v, writers, batch, events, errs)
		}
		return nil
	})
}

// wakeControllers updates the controller queue after an entry; batch has one changeset of each
// writer.
func (r *simulation) wakeControllers(v *state.Snapshot, writers []workItem, batch []object.Changeset, events []state.Event, errs []error) {
	for i, t := range writers {
		switch {
		case errs[i] == nil:
			own := events[:len(batch[i].Changes)] // one for each change
			events = events[len(own):]
			r.queue.Succeeded(t.controller, t.key)
			if t.result.Done {
				r.queue.ObserveDone(v, own, t.controller, t.key)
			} else {
				r.queue.Observe(v, own)
			}
			r.queue.WakeAt(t.controller, t.key, t.result.Wake)
		case i == 0: // no other write came in between
			r.noteRefusal(t, r.queue.Refused(t.controller, t.key, errs[i], r.now))
		default:
			r.conflicts++
			r.queue.WakeAt(t.controller, t.key, r.now)
		}
	}
}

// noteRefusal handles a key that keeps failing, if x is not nil. The plan's own keys are retried and
// recorded as on the leader, so that its deadlines fire. Others wait for the next event.
func (r *simulation) noteRefusal(t workItem, x *state.Refusal) {
	switch {
	case x == nil:
	case t.others:
		r.queue.WakeAt(t.controller, t.key, time.Time{})
	default:
		r.refusals = append(r.refusals, x)
	}
}

func (r *simulation) recordRefusals() {
	for _, x := range r.refusals {
		if c := x.Record(r.fork.Snapshot()); !c.Empty() {
			_ = r.apply(stamped(c, "forecast", r.now)) // there is no other writer
		}
	}
	r.refusals = nil
}

func stamped(c object.Changeset, author string, now time.Time) object.Changeset {
	c.Author, c.Time = cmp.Or(c.Author, author), now
	return c
}

// setStatus writes a status as a node or the leader would, and reports whether that has succeeded.
func setStatus[T any](r *simulation, o object.Object, status *T) bool {
	c := object.Changeset{Author: "forecast", Time: r.now}
	c.SetStatus(o, status)
	return r.apply(c) == nil
}

// apply writes to the fork and updates the queue, the nodes and the forecast.
func (r *simulation) apply(c object.Changeset) error {
	events, err := r.fork.Apply(r.fork.Snapshot().Index()+1, c)
	if err == nil {
		r.observe(events)
	}
	return err
}

func (r *simulation) observe(events []state.Event) {
	v := r.fork.Snapshot()
	r.recordEvents(v, events)
	r.queue.Observe(v, events)
}
