package master

import (
	"fmt"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// heartbeats records when each node was last heard. It is in the leader's memory: the reports of
// five thousand nodes every five seconds must not become a thousand log entries each second.
type heartbeats struct {
	mu      sync.Mutex
	heard   map[string]heartbeat
	awaited map[uint64]*acknowledgements // by their index
}

// heartbeat is the last report of a node.
type heartbeat struct {
	at      time.Time
	applied uint64 // see object.Report
}

func (b *heartbeats) record(node string, applied uint64, at time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.heard[node] = heartbeat{at, applied}
	for index, a := range b.awaited {
		if applied == 0 || applied >= index {
			a.remove(node)
		}
	}
}

// reset drops the heartbeats of an earlier leadership.
func (b *heartbeats) reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	clear(b.heard)
}

// cannotReport reports whether an outage keeps nodes from reporting: a node that existed at since
// and is not lost has not reported since then, or none at all has reported for longer than limit.
// heard is the time of the last report, or since. Without nodes it returns false.
func (b *heartbeats) cannotReport(v *state.Snapshot, now, since time.Time, limit time.Duration) (away bool, heard time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	nodes, missing := false, false
	heard = since
	for n := range state.All[*object.Node](v, object.KindNode) {
		x := b.heard[n.Name]
		switch {
		case x.at.After(since):
			if x.at.After(heard) {
				heard = x.at
			}
		case n.CreatedAt.After(since):
			continue // a new node that has never reported
		case n.Status.Resync != "" && now.Sub(since) > limit:
			// It may take days to return, and the other nodes' rollouts must go on.
		case n.Status.Condition != object.NodeLost:
			missing = true
		}
		nodes = true
	}
	return nodes && (missing || now.Sub(heard) > limit), heard
}

// conditionChanges returns the changes of node conditions: a node without a heartbeat for longer
// than limit, counted from since (when this master began to receive reports), becomes lost; a lost
// one that reports again becomes ready. When a node becomes lost, nodes whose last heartbeat is at
// most one interval (each) newer become lost in the same pass: otherwise its pods could be placed
// on nodes that failed at the same time. Other conditions are up to the nodes themselves.
func (b *heartbeats) conditionChanges(v *state.Snapshot, now, since time.Time, limit, each time.Duration) []object.Changeset {
	b.mu.Lock()
	defer b.mu.Unlock()
	silence := func(n *object.Node) time.Duration {
		last := since
		if x, ever := b.heard[n.Name]; ever && x.at.After(last) {
			last = x.at
		}
		if n.CreatedAt.After(last) {
			last = n.CreatedAt
		}
		return now.Sub(last)
	}
	together := limit
	if limit >= 4*each { // with a shorter limit, nodes that are just late would be lost, too
		for n := range state.All[*object.Node](v, object.KindNode) {
			if n.Status.Condition != object.NodeLost && n.Status.Resync == "" && silence(n) > limit {
				together = limit - each
			}
		}
	}
	var out []object.Changeset
	for n := range state.All[*object.Node](v, object.KindNode) {
		if n.Status.Resync != "" {
			continue // after a recovery it keeps its pods, however late it reports
		}
		x, ever := b.heard[n.Name]
		heard := x.at
		lost := n.Status.Condition == object.NodeLost
		silent := silence(n) > together
		if lost {
			silent = silence(n) > limit
		}
		c := n.Clone().(*object.Node)
		switch {
		case silent && !lost:
			c.Status.Condition = object.NodeLost
			c.Status.Message = fmt.Sprintf("silent for more than %s", object.Duration(together))
		case ever && !silent && lost && heard.After(n.Status.Since):
			c.Status.Condition, c.Status.Message = object.NodeReady, ""
		default:
			continue
		}
		c.Status.Since = now
		cs := object.Changeset{Author: "master", Reason: fmt.Sprintf("node %s is %s", n.Name, c.Status.Condition), Time: now}
		cs.UpdateStatus(n, c)
		if !silent {
			state.Tell(v, &cs, n.Ref(), object.EventSpec{Level: "info", Reason: "node_ready", Message: "it reports again", Source: "master", Last: now})
		}
		out = append(out, cs)
	}
	return out
}
