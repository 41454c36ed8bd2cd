package master

import (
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

	massSilence time.Time // when most nodes were last silent together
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

// lastReport returns when the last report of a node arrived, and the index from which on the state has its content.
// Drains ask the same record.
func (m *Master) lastReport(node string) (time.Time, uint64) {
	if m.api != nil {
		return m.api.LastReport(node)
	}
	m.beats.mu.Lock()
	defer m.beats.mu.Unlock()
	return m.beats.heard[node].at, 0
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
