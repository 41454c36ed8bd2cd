package controller

import (
	"container/heap"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Queue holds the keys that wait to be reconciled. A key waits at most once for each controller,
// keys are served in the order in which they began to wait, and alarms join the queue when they are
// due. The same calls give the same order. It is not safe for concurrent use.
type Queue struct {
	controllers []Controller
	inputs      map[object.Kind][]inputOf
	line        []*slot
	last        []bool  // by controller: its keys wait in tail
	tail        []*slot // keys of postponed controllers, served when line is empty
	slots       map[task]*slot
	alarms      alarmHeap
	backoffs    map[task]state.Backoff // of the keys whose last try failed
	set         uint64                 // number of alarms set so far; breaks ties
}

// inputOf is an input of a controller, by its position in the queue's list.
type inputOf struct {
	controller int
	keys       func(*state.Snapshot, state.Event) []object.Ref
}

// task is a key for one controller.
type task struct {
	controller int
	key        object.Ref
}

// slot is a task that waits or has an alarm, or recently did.
type slot struct {
	task
	waiting bool
	alarm   int // its position in the heap of alarms, plus one; 0: none
	at      time.Time
	seq     uint64
}

// NewQueue returns an empty queue for the controllers.
func NewQueue(controllers []Controller) *Queue {
	q := &Queue{controllers: controllers, inputs: map[object.Kind][]inputOf{}, last: make([]bool, len(controllers)), slots: map[task]*slot{}, backoffs: map[task]state.Backoff{}}
	for i, c := range controllers {
		for _, in := range c.Inputs() {
			q.inputs[in.Kind] = append(q.inputs[in.Kind], inputOf{i, in.Keys})
		}
	}
	return q
}

// Clone returns a queue with the same waiting keys, alarms and backoffs.
func (q *Queue) Clone() *Queue {
	c := &Queue{controllers: q.controllers, inputs: q.inputs, last: slices.Clone(q.last), slots: make(map[task]*slot, q.Len()+len(q.alarms)), set: q.set, backoffs: maps.Clone(q.backoffs)}
	same := func(list []*slot) []*slot {
		out := make([]*slot, len(list))
		for i, s := range list {
			if c.slots[s.task] == nil {
				x := *s
				c.slots[s.task] = &x
			}
			out[i] = c.slots[s.task]
		}
		return out
	}
	c.line, c.tail, c.alarms = same(q.line), same(q.tail), same(q.alarms)
	return c
}

// Postpone makes the keys of a controller wait until no others do, so that it runs once after all
// the others and not after each batch of them. Do not use it in a queue that is never empty: the
// keys would wait forever.
func (q *Queue) Postpone(name string) {
	for i, c := range q.controllers {
		q.last[i] = q.last[i] || c.Name() == name
	}
}

// Rested reports whether only postponed keys wait.
func (q *Queue) Rested() bool { return len(q.line) == 0 }

// Seed adds every key that an object of the snapshot could wake. A new leader calls it once;
// nothing else has to be handed over.
func (q *Queue) Seed(v *state.Snapshot) {
	n := 0
	for kind := range q.inputs {
		n += v.Count(kind)
	}
	if len(q.slots) == 0 {
		q.slots = make(map[task]*slot, n)
	}
	q.line = slices.Grow(q.line, n)
	for _, info := range object.Kinds() {
		if len(q.inputs[info.Kind]) == 0 {
			continue
		}
		for o := range v.List(info.Kind) {
			q.observe(v, state.Event{Index: v.Index(), Op: object.OpCreate, Ref: o.Ref(), After: o})
		}
	}
}

// Observe adds the keys that the events wake. v is the state after them.
func (q *Queue) Observe(v *state.Snapshot, events []state.Event) {
	for i := range events {
		q.observe(v, events[i])
	}
}

// ObserveDone is Observe for the events of a changeset whose Result was Done: they wake all keys
// but the one that wrote it.
func (q *Queue) ObserveDone(v *state.Snapshot, events []state.Event, c Controller, key object.Ref) {
	own := q.slot(task{q.controllerIndex(c), key})
	waits := own.waiting
	own.waiting = true // as if it waited already
	q.Observe(v, events)
	own.waiting = waits
}

func (q *Queue) observe(v *state.Snapshot, e state.Event) {
	for _, w := range q.inputs[e.Ref.Kind.Base()] {
		for _, key := range w.keys(v, e) {
			if key == e.Ref && e.Part != object.PartStatus {
				q.retryEarly(task{w.controller, key})
			}
			q.push(q.slot(task{w.controller, key}))
		}
	}
}

func (q *Queue) slot(t task) *slot {
	s := q.slots[t]
	if s == nil {
		s = &slot{task: t}
		q.slots[t] = s
	}
	return s
}

// push adds a task to the queue unless it waits already.
func (q *Queue) push(s *slot) {
	switch {
	case s.waiting:
		return
	case q.last[s.controller]:
		q.tail = append(q.tail, s)
	default:
		q.line = append(q.line, s)
	}
	s.waiting = true
}

// dropIdleSlots deletes slots without a waiting key or alarm when there are many: keys come back
// soon or never.
func (q *Queue) dropIdleSlots() {
	if len(q.slots) < 1024+2*(q.Len()+len(q.alarms)) {
		return
	}
	kept := make(map[task]*slot, q.Len()+len(q.alarms))
	for _, list := range [][]*slot{q.line, q.tail, q.alarms} {
		for _, s := range list {
			kept[s.task] = s
		}
	}
	q.slots = kept
}

// controllerIndex returns the position of a controller in the queue's list, -1 if it is not there.
func (q *Queue) controllerIndex(c Controller) int {
	return slices.IndexFunc(q.controllers, func(known Controller) bool { return known == c || known.Name() == c.Name() })
}

// Next removes and returns the first key, including those whose alarms are due at now. It drops the
// key's own alarm: the following Reconcile sets a new one if needed. A key that is backing off is
// left to its alarm. It returns false when nothing waits.
func (q *Queue) Next(now time.Time) (Controller, object.Ref, bool) {
	q.AddDue(now)
	for q.Len() > 0 {
		s := q.pop()
		c := q.controllers[s.controller]
		if b := q.backoffs[s.task]; b.Waits(now) {
			q.WakeAt(c, s.key, b.Until)
			continue
		}
		q.dropAlarm(s)
		q.dropIdleSlots()
		return c, s.key, true
	}
	return nil, object.Ref{}, false
}

// pop removes the first of the waiting keys, of which there must be one.
func (q *Queue) pop() *slot {
	if len(q.line) == 0 {
		q.line, q.tail = q.tail, nil
	}
	s := q.line[0]
	q.line, s.waiting = q.line[1:], false
	return s
}

// Len returns the number of waiting keys, not counting alarms.
func (q *Queue) Len() int { return len(q.line) + len(q.tail) }

// WakeAt makes the key wait from t on. A key has one alarm for each controller: a new one replaces
// the old one, and a zero t only drops it.
func (q *Queue) WakeAt(c Controller, key object.Ref, t time.Time) {
	i := q.controllerIndex(c)
	if i < 0 {
		return
	}
	if t.IsZero() {
		if s := q.slots[task{i, key}]; s != nil {
			q.dropAlarm(s)
		}
		return
	}
	s := q.slot(task{i, key})
	q.dropAlarm(s)
	q.set++
	s.at, s.seq = t, q.set
	heap.Push(&q.alarms, s)
}

func (q *Queue) dropAlarm(s *slot) {
	if s.alarm > 0 {
		heap.Remove(&q.alarms, s.alarm-1)
	}
}

// NextWake returns the time of the earliest alarm, false when none is set.
func (q *Queue) NextWake() (time.Time, bool) {
	if len(q.alarms) == 0 {
		return time.Time{}, false
	}
	return q.alarms[0].at, true
}

// alarmHeap has the tasks with an alarm, the earliest first.
type alarmHeap []*slot

func (h alarmHeap) Len() int { return len(h) }
func (h alarmHeap) Less(i, j int) bool {
	if !h[i].at.Equal(h[j].at) {
		return h[i].at.Before(h[j].at)
	}
	return h[i].seq < h[j].seq
}
func (h alarmHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].alarm, h[j].alarm = i+1, j+1
}
func (h *alarmHeap) Push(x any) {
	s := x.(*slot)
	*h = append(*h, s)
	s.alarm = len(*h)
}
func (h *alarmHeap) Pop() any {
	old := *h
	s := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	s.alarm = 0
	return s
}
