package work

import (
	"maps"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Request identifies one try of a worker to get an item. A try that waits at the leader outlives a master that has
// forwarded it and then fallen silent. An item that it takes would be blocked until its lease ends.
type Request struct {
	Series   string // the same for all tries; empty if the worker does not number them
	Sequence uint64 // begins with 1
}

// retry is the newest try of a series.
type retry struct {
	sequence uint64
	at       time.Time
}

// Begin records a try. The worker has given up its earlier ones, so their items are offered again.
func (q *Queue) Begin(r Request, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if r.Series == "" || r.Sequence <= max(1, q.retries[r.Series].sequence) {
		return
	}
	maps.DeleteFunc(q.retries, func(_ string, x retry) bool { return now.Sub(x.at) > object.WorkLease })
	q.retries[r.Series] = retry{r.Sequence, now}
	for _, x := range q.leases {
		if x.series == r.Series {
			q.offerAgain(x)
		}
	}
}

// Deliver records that a lease is the answer to a try. If the worker has given that up, it offers the item again and
// returns false.
func (q *Queue) Deliver(id string, r Request) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	x := q.leases[id]
	if x == nil {
		return false
	}
	if r.Sequence < q.retries[r.Series].sequence {
		q.offerAgain(x)
		return false
	}
	x.series = r.Series
	return true
}

// Return ends a lease that has not been sent to a worker, and offers its item again.
func (q *Queue) Return(id string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if x := q.leases[id]; x != nil {
		q.offerAgain(x)
	}
}

func (q *Queue) offerAgain(x *item) {
	q.release(x)
	x.line.push(x)
}

// observeNode ends the leases of the pods on a node that has just fallen silent. The failure of a machine is when an
// operator is needed, so its other pods must not wait until the node is lost.
func (q *Queue) observeNode(v *state.Snapshot, e state.Event) {
	before, existed := e.Before.(*object.Node)
	after, exists := e.After.(*object.Node)
	if existed && exists && before.Status.SilentSince.IsZero() && !after.Status.SilentSince.IsZero() {
		for p := range v.PodsOn(after.Name) {
			q.Abandon(p.Ref())
		}
	}
}
