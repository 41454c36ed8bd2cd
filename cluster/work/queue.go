package work

import (
	"container/heap"
	"strconv"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// After an error an item comes again after firstDelay, which doubles with each error in a row up to
// lastDelay. A change brings it earlier, but not before firstDelay.
const (
	firstDelay = time.Second
	lastDelay  = 5 * time.Minute
)

// Queue has the work items of all queues. It is safe for concurrent use.
type Queue struct {
	mu      sync.Mutex
	term    string // begins the IDs of leases, so that those of other leaders are unknown
	began   time.Time
	lines   map[string]*line
	leases  map[string]*item
	retries map[string]retry // by Request.Series
	count   uint64
	ended   chan struct{}
}

// line is one queue.
type line struct {
	name    string
	items   map[key]*item
	ready   []*item // ready[head:] wait for a worker, in the order in which they began to
	head    int
	alarms  alarms
	leased  int
	asked   time.Time     // when a worker last asked for an item or had one
	changed chan struct{} // closed when an item or an alarm is added
}

// key identifies an item in its queue. Questions about one pod have different numbers.
type key struct {
	ref    object.Ref
	number uint64
}

// item waits, is leased, or rests until its alarm or a change.
type item struct {
	line   *line
	key    key
	ready  bool
	lease  string     // its ID; empty: it is not leased
	pod    object.Ref // whose process has the lease, as far as that is known
	series string     // of the Request that has got the lease

	alarm int       // position in the heap of alarms plus one; 0: none
	at    time.Time // end of the lease, or when the item becomes ready

	again    bool      // it has changed since it was leased
	failures int       // in a row
	earliest time.Time // after an error, changes do not make it ready before

	question *Question // nil: the item is an instance
}

// New returns an empty queue. term differs between leaders; now is when this one began.
func New(term uint64, now time.Time) *Queue {
	return &Queue{term: strconv.FormatUint(term, 10) + "-", began: now, lines: map[string]*line{}, leases: map[string]*item{}, retries: map[string]retry{}, ended: make(chan struct{})}
}

// End closes the channel of Ended: this master no longer leads. It is called once.
func (q *Queue) End() { close(q.ended) }

// Ended returns a channel that is closed when this master no longer leads.
func (q *Queue) Ended() <-chan struct{} { return q.ended }

func (q *Queue) line(name string) *line {
	l := q.lines[name]
	if l == nil {
		l = &line{name: name, items: map[key]*item{}, asked: q.began, changed: make(chan struct{})}
		q.lines[name] = l
	}
	return l
}

// Add makes an instance an item of a queue, because it is new or something has changed that its
// controller should see. An instance is in a queue once. If it is leased, it comes again after that.
func (q *Queue) Add(name string, ref object.Ref, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.line(name)
	x := l.items[key{ref: ref}]
	switch {
	case x == nil:
		x = &item{line: l, key: key{ref: ref}}
		l.items[x.key] = x
		l.push(x)
	case x.lease != "":
		x.again = true
	case x.ready:
	case now.Before(x.earliest):
		l.setAlarm(x, x.earliest)
	default:
		l.push(x)
	}
}

// Remove removes an instance that does not exist any more. The result of its lease is refused.
func (q *Queue) Remove(name string, ref object.Ref) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if l := q.lines[name]; l != nil {
		if x := l.items[key{ref: ref}]; x != nil {
			q.remove(x)
		}
	}
}

// Close removes a queue with all of its items.
func (q *Queue) Close(name string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if l := q.lines[name]; l != nil {
		for _, x := range l.items {
			q.remove(x)
		}
		delete(q.lines, name)
		l.notify()
	}
}

// Lease is an item that a worker has. It ends a minute after it was taken or extended.
type Lease struct {
	ID    string
	Queue string
	Ref   object.Ref
	Pod   *object.Pod    // of a question to a scheduler
	Fits  []*object.Node // the nodes from which that chooses
	Retry time.Time      // of an extended lease: when the item comes again if the result is an error
}

// Wait says when a queue without a ready item may have one.
type Wait struct {
	Changed <-chan struct{} // closed when something was added
	At      time.Time       // the next alarm; zero: none
}

// Lease leases the item of a queue that has waited longest. If none is ready, it returns false and
// when to ask again.
func (q *Queue) Lease(name string, now time.Time) (Lease, Wait, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.line(name)
	l.asked = now
	q.ring(l, now)
	x := l.pop()
	if x == nil {
		w := Wait{Changed: l.changed}
		if len(l.alarms) > 0 {
			w.At = l.alarms[0].at
		}
		return Lease{}, w, false
	}
	q.count++
	x.lease = q.term + strconv.FormatUint(q.count, 10)
	x.again = false
	q.leases[x.lease] = x
	l.leased++
	l.setAlarm(x, now.Add(object.WorkLease))
	return x.asLease(now), Wait{}, true
}

// ring makes the items ready whose alarms are due. A lease that has ended counts as an error.
func (q *Queue) ring(l *line, now time.Time) {
	for len(l.alarms) > 0 && !l.alarms[0].at.After(now) {
		x := l.alarms[0]
		if x.lease == "" {
			l.push(x)
			continue
		}
		ended := x.at
		q.release(x)
		if x.question != nil {
			x.question.answers <- object.WorkResult{Error: "the process that had the question did not answer within " + object.Duration(object.WorkLease).String()}
			q.remove(x)
			continue
		}
		l.failed(x, ended)
	}
}

// release ends the lease of an item.
func (q *Queue) release(x *item) {
	delete(q.leases, x.lease)
	x.lease, x.series, x.pod = "", "", object.Ref{}
	x.line.leased--
	x.line.dropAlarm(x)
}

// Hold records the pod whose process has a lease: it ends with that process.
func (q *Queue) Hold(id string, pod object.Ref) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if x := q.leases[id]; x != nil {
		x.pod = pod
	}
}

// Abandon ends the leases of a pod whose process has ended. Other workers get the items at once.
func (q *Queue) Abandon(pod object.Ref) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, x := range q.leases {
		switch {
		case x.pod != pod:
		case x.question != nil:
			x.question.answers <- object.WorkResult{Error: "the process that had the question has ended"}
			q.remove(x)
		default:
			q.offerAgain(x)
		}
	}
}

func (q *Queue) remove(x *item) {
	if x.lease != "" {
		q.release(x)
	}
	x.line.dropAlarm(x)
	x.ready = false // pop skips it
	delete(x.line.items, x.key)
}

// delay returns how long the item rests after another error.
func (x *item) delay() time.Duration {
	if x.again {
		return firstDelay
	}
	return min(firstDelay<<min(x.failures, 20), lastDelay)
}

// failed lets an item rest after an error.
func (l *line) failed(x *item, now time.Time) {
	at := now.Add(x.delay())
	x.failures++
	x.earliest = now.Add(firstDelay)
	l.setAlarm(x, at)
}

// Extend returns an item that is still leased, and gives its worker another minute: the result is
// being written. It returns CodeConflict if the lease has ended.
func (q *Queue) Extend(id string, now time.Time) (Lease, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	x := q.leases[id]
	if x != nil && !x.at.After(now) {
		q.ring(x.line, now)
		x = nil
	}
	if x == nil {
		return Lease{}, errEnded()
	}
	x.line.setAlarm(x, now.Add(object.WorkLease))
	return x.asLease(now), nil
}

// asLease returns what the worker of a leased item needs.
func (x *item) asLease(now time.Time) Lease {
	out := Lease{ID: x.lease, Queue: x.line.name, Ref: x.key.ref, Retry: now.Add(x.delay())}
	if x.question != nil {
		out.Pod, out.Fits = x.question.pod, x.question.fits
	}
	return out
}

func errEnded() error {
	return &object.Error{Code: object.CodeConflict, Message: "the lease of this work item has ended, and its result was not written",
		Hint: "A lease lasts " + object.Duration(object.WorkLease).String() + ", and ends when another master leads. The item comes again."}
}

// Complete ends a lease with a result. It returns CodeConflict if the lease has ended before.
func (q *Queue) Complete(id string, r object.WorkResult, now time.Time) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	x := q.leases[id]
	if x == nil {
		return errEnded()
	}
	l := x.line
	l.asked = now
	q.release(x)
	switch {
	case x.question != nil:
		x.question.answers <- r
		q.remove(x)
		return nil
	case r.Error != "":
		l.failed(x, now)
		return nil
	}
	x.failures, x.earliest = 0, time.Time{}
	switch {
	case x.again:
		l.push(x)
	case r.RequeueAfter == 0:
		delete(l.items, x.key)
	default:
		l.setAlarm(x, now.Add(max(r.RequeueAfter.D(), firstDelay)))
	}
	return nil
}

// Absent returns since when no worker has asked for the items of a queue; the zero time while one
// has an item.
func (q *Queue) Absent(name string) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := q.lines[name]
	switch {
	case l == nil:
		return q.began
	case l.leased > 0:
		return time.Time{}
	}
	return l.asked
}

// Len returns the number of items of all queues.
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := 0
	for _, l := range q.lines {
		n += len(l.items)
	}
	return n
}

// push makes an item ready.
func (l *line) push(x *item) {
	l.dropAlarm(x)
	x.ready = true
	l.ready = append(l.ready, x)
	l.notify()
}

// pop removes and returns the first ready item; nil if there is none.
func (l *line) pop() *item {
	for l.head < len(l.ready) {
		x := l.ready[l.head]
		l.ready[l.head] = nil
		if l.head++; l.head == len(l.ready) {
			l.ready, l.head = l.ready[:0], 0
		} else if l.head > 1024 && l.head > len(l.ready)/2 {
			n := copy(l.ready, l.ready[l.head:])
			clear(l.ready[n:])
			l.ready, l.head = l.ready[:n], 0
		}
		if x.ready {
			x.ready = false
			return x
		}
	}
	return nil
}

// notify wakes the workers that wait for an item.
func (l *line) notify() {
	close(l.changed)
	l.changed = make(chan struct{})
}

func (l *line) setAlarm(x *item, at time.Time) {
	l.dropAlarm(x)
	x.at = at
	heap.Push(&l.alarms, x)
	if x.alarm == 1 && x.lease == "" {
		l.notify() // workers wait for a later one
	}
}

func (l *line) dropAlarm(x *item) {
	if x.alarm > 0 {
		heap.Remove(&l.alarms, x.alarm-1)
	}
}

// alarms has the items with an alarm, the earliest first.
type alarms []*item

func (h alarms) Len() int { return len(h) }
func (h alarms) Less(i, j int) bool {
	if !h[i].at.Equal(h[j].at) {
		return h[i].at.Before(h[j].at)
	}
	return h[i].key.ref.Compare(h[j].key.ref) < 0
}
func (h alarms) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].alarm, h[j].alarm = i+1, j+1
}

// Push implements heap.Interface.
func (h *alarms) Push(x any) {
	*h = append(*h, x.(*item))
	(*h)[len(*h)-1].alarm = len(*h)
}

// Pop implements heap.Interface.
func (h *alarms) Pop() any {
	old := *h
	x := old[len(old)-1]
	old[len(old)-1] = nil
	*h, x.alarm = old[:len(old)-1], 0
	return x
}
