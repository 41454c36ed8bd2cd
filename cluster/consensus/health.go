package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/berthdev/berth/cluster/object"
)

// These limits are multiples of the election timeout.
const (
	// lagLimit is how long a follower may be behind or without a leader. An ordinary election is shorter.
	lagLimit = 5
	// writeLimit is how long a write to the log may take until the disk counts as hung.
	writeLimit = 7
)

// Health returns an error if this master's state has stopped following that of the cluster, so that its clients have
// to move to another master. It does not block.
func (n *Node) Health() error {
	if n.raft.State() == raft.Leader {
		return n.givingWay()
	}
	if err := n.guard.writeError(); err != nil {
		return err
	}
	limit := lagLimit * n.config.ElectionTimeout
	if time.Since(n.raft.LastContact()) > limit { // a removed master gets no heartbeats either
		return n.notLeader()
	}
	if n.transport.backlog.age(n.raft.AppliedIndex()) > limit {
		return &object.Error{Code: object.CodeUnavailable, Message: "master " + n.config.ID + " lags behind the others", Hint: "Ask another master."}
	}
	return nil
}

// givingWay returns an error if this master's disk hangs and the others can form a majority without it. A leader then
// sends no more heartbeats, so that they elect another one. It cannot step down, because Raft's loop waits for the disk.
func (n *Node) givingWay() error {
	if !n.guard.hangs() || len(n.members()) < 3 {
		return nil
	}
	return storageError(n.guard.where, errHungDisk)
}

// backlog measures how long a follower takes to apply what the leader has committed.
type backlog struct {
	mu     sync.Mutex
	target uint64 // a commit index of the leader
	since  time.Time
}

// announce records a commit index, unless the follower has yet to reach an earlier one.
func (b *backlog) announce(committed, applied uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if applied >= b.target {
		b.target = committed
		b.since = time.Now()
	}
}

// age returns how long the follower has been behind the recorded index.
func (b *backlog) age(applied uint64) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if applied >= b.target {
		return 0
	}
	return time.Since(b.since)
}
