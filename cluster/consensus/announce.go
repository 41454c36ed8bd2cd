package consensus

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// announceAfter is how long the leader waits for further entries, which carry the commit index at no cost.
const announceAfter = time.Millisecond

// announcer sends the commit index to one follower when no further entries follow. Raft itself would do that only after
// its CommitTimeout, and the watches at the follower would be that much behind after each burst of writes.
type announcer struct {
	known   atomic.Uint64                  // the commit index in Raft's last request
	pending chan raft.AppendEntriesRequest // the announcement for the newest entry that the follower has stored
	stop    context.CancelFunc
}

// startAnnouncer starts an announcer. committed waits for an entry, and reports whether this master has committed it as
// the leader of the term.
func startAnnouncer(committed func(ctx context.Context, term, index uint64) bool, send func(*raft.AppendEntriesRequest)) *announcer {
	ctx, stop := context.WithCancel(context.Background())
	a := &announcer{pending: make(chan raft.AppendEntriesRequest, 1), stop: stop}
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case q := <-a.pending:
				if !committed(ctx, q.Term, q.LeaderCommitIndex) {
					continue
				}
				time.Sleep(announceAfter)
				if ctx.Err() == nil && a.known.Load() < q.LeaderCommitIndex {
					send(&q)
				}
			}
		}
	}()
	return a
}

// sent records a request that Raft sends to the follower.
func (a *announcer) sent(q *raft.AppendEntriesRequest) { a.known.Store(q.LeaderCommitIndex) }

// stored records a request that the follower has accepted. Only one goroutine may call it.
func (a *announcer) stored(q *raft.AppendEntriesRequest) {
	if len(q.Entries) == 0 {
		return
	}
	last, empty := q.Entries[len(q.Entries)-1], *q
	empty.Entries, empty.PrevLogEntry, empty.PrevLogTerm, empty.LeaderCommitIndex = nil, last.Index, last.Term, last.Index
	select {
	case <-a.pending: // the new announcement includes it
	default:
	}
	a.pending <- empty
}

// awaitCommit waits until this master has applied an index, and reports whether it was committed in the term. In a later
// term, another leader may have replaced the entry at that index.
func (t *transport) awaitCommit(ctx context.Context, term, index uint64) bool {
	r := t.follower.Load()
	return r != nil && t.applied.wait(ctx, index) == nil && r.CommitIndex() >= index &&
		r.CurrentTerm() == term // read last, so that the commit index is of this term
}
