package ingress

import (
	"errors"
	"slices"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// These are the numbers of requests that may wait for one service of a path, and on the whole node.
	mostHeldEach = 512
	mostHeld     = 2048
	// holdPoll is how often a waiting request looks for a change.
	holdPoll = 25 * time.Millisecond
)

// gap is the time in which a pool has no pod that accepts connections. It is kept when tables are replaced.
type gap struct {
	since atomic.Pointer[time.Time] // nil while the pool serves
	held  atomic.Int64
}

// newGap returns the gap of a pool that has never had a pod, so that no request waits for it.
func newGap() *gap {
	g := &gap{}
	g.since.Store(&time.Time{})
	return g
}

func (g *gap) begin() { g.since.CompareAndSwap(nil, new(time.Now())) }

func (g *gap) end() {
	if g.since.Load() != nil { // every request comes here, and a write would be contended
		g.since.Store(nil)
	}
}

// noteGaps records which pools of a changed ingress have pods.
func (c *compiled) noteGaps() {
	for _, r := range c.routes {
		for _, b := range r.backends {
			if slices.ContainsFunc(b.shares, func(s share) bool { return s.weight > 0 && len(s.targets) > 0 }) {
				b.gap.end()
			} else {
				b.gap.begin()
			}
		}
	}
}

// noteAnswer ends a gap that began with a refused connection. The last answers of a pod that has left end none.
func (x *exchange) noteAnswer() {
	if !x.to.up.left.Load() {
		x.chosen.gap.end()
	}
}

// hold waits while a gap is short, and reports whether another attempt is worthwhile. seen is a table from before the
// last choice, and failure is the error of the last pod, if one was tried.
func (x *exchange) hold(seen *table, failure error) bool {
	if x.chosen == nil || x.s.cfg.Hold == 0 {
		return false
	}
	g := x.chosen.gap
	// A refusal means that the process has ended, which the masters learn later.
	if failure == nil || errors.Is(failure, syscall.ECONNREFUSED) {
		g.begin()
	}
	began := time.Now()
	left := x.s.cfg.Hold - x.held
	if since := g.since.Load(); since != nil {
		left = min(left, since.Add(x.s.cfg.Hold).Sub(began))
	} else if failure != nil {
		return false
	}
	ofPool, ofNode := g.held.Add(1), x.s.held.Add(1)
	defer g.held.Add(-1)
	defer x.s.held.Add(-1)
	if left <= 0 || ofPool > mostHeldEach || ofNode > mostHeld {
		return false
	}
	changed := x.awaitChange(seen, left)
	x.held += time.Since(began)
	return changed
}

func (x *exchange) awaitChange(seen *table, limit time.Duration) bool {
	poll, deadline := time.Tick(holdPoll), time.After(limit)
	hasRecovered := func(u *upstream) bool { return !u.unreachable.Load() }
	for {
		select {
		case <-poll:
		case <-deadline:
			return false
		case <-x.r.Context().Done():
			return false
		case <-x.s.accepting.Done(): // a closing server gets no further views
			return false
		}
		if x.s.table.Load() != seen || slices.ContainsFunc(x.tried, hasRecovered) {
			return true
		}
	}
}
