package claim

import (
	"maps"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Verdict is the decision about a machine that is not the holder.
type Verdict int

// The verdicts.
const (
	Wait    Verdict = iota // it is not known yet whether the holder is running
	Succeed                // the holder has stopped, and this machine takes its place
	Refuse                 // the holder is running
)

const (
	// missedHeartbeats is how long a holder has to be silent. That is enough for it to leave a dead master, and lets a
	// successor report before the node is lost.
	missedHeartbeats = 4
	// mostContenders limits the machines that are remembered for one node.
	mostContenders = 16
)

// Arbiter decides the claims during one term of a leader. Its methods can be called concurrently.
type Arbiter struct {
	heartbeat time.Duration
	began     time.Time

	mu    sync.Mutex
	nodes map[string]*contest
}

// contest is what the leader has observed of the machines of one node.
type contest struct {
	last, beforeLast time.Time // the newest reports of the holder
	successor        Claim     // has been chosen, and has not reported yet
	contenders       map[Claim]attempts
}

// attempts are the times of a contender's requests.
type attempts struct{ first, last time.Time }

// NewArbiter returns an arbiter for nodes that report at an interval. It has no knowledge of the time before now.
func NewArbiter(heartbeat time.Duration, now time.Time) *Arbiter {
	return &Arbiter{heartbeat: heartbeat, began: now, nodes: map[string]*contest{}}
}

func (a *Arbiter) contestOf(node string) *contest {
	if a.nodes[node] == nil {
		a.nodes[node] = &contest{}
	}
	return a.nodes[node]
}

// Heard records a report of a node's holder.
func (a *Arbiter) Heard(node string, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	x := a.contestOf(node)
	x.beforeLast = x.last
	x.last = now
	x.successor = Claim{}
}

// Decide returns the verdict on a claim that is not from the holder of a node.
func (a *Arbiter) Decide(n *object.Node, c Claim, now time.Time) Verdict {
	a.mu.Lock()
	defer a.mu.Unlock()
	c.Machine.Source = "" // it may differ between the requests of one process
	x := a.contestOf(n.Name)
	if c == x.successor {
		return Succeed
	}
	patience := missedHeartbeats * a.heartbeat
	observed := now.Sub(a.began) > patience || n.Status.Condition == object.NodeLost
	if observed && now.Sub(x.last) > patience {
		*x = contest{last: now, successor: c}
		return Succeed
	}
	since := x.attempt(c, now, patience)
	// A single report proves nothing, because it may have been delayed since before the holder stopped.
	if x.beforeLast.After(since) && x.last.Sub(since) > a.heartbeat {
		return Refuse
	}
	return Wait
}

// attempt records a request of a contender, and returns the time of its first one. It forgets the contenders that
// have been silent for longer than expiry.
func (x *contest) attempt(c Claim, now time.Time, expiry time.Duration) time.Time {
	tried, known := x.contenders[c]
	if !known {
		maps.DeleteFunc(x.contenders, func(_ Claim, other attempts) bool { return now.Sub(other.last) > expiry })
		if len(x.contenders) >= mostContenders {
			return now
		}
		tried.first = now
	}
	if x.contenders == nil {
		x.contenders = map[Claim]attempts{}
	}
	tried.last = now
	x.contenders[c] = tried
	return tried.first
}
