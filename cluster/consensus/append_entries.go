package consensus

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"
)

// correctAppend changes a request to append entries so that Raft's main loop answers it
// correctly. It corrects two faults of the Raft library at a follower:
//
//   - The library looks up the entry that the new ones follow, and refuses them if it is not
//     there or is another one, even if a snapshot covers it. No log has an entry at the index
//     of a restored snapshot, so the leader would send that snapshot again, for ever. What this
//     master has applied is committed, and each later leader has the same: it is not compared.
//   - The library takes for committed what its log has up to the leader's commit index. That
//     is true only up to the last entry that the request compares.
func (t *transport) correctAppend(r raft.RPC) raft.RPC {
	f := t.follower.Load()
	q, ok := r.Command.(*raft.AppendEntriesRequest)
	if !ok || f == nil || q.PrevLogEntry == 0 {
		return r
	}
	compared, _ := lastEntry(q)
	applied := f.AppliedIndex()
	t.backlog.announce(q.LeaderCommitIndex, applied)
	covered := q.PrevLogEntry <= applied && q.PrevLogEntry < f.LastIndex() &&
		f.CurrentTerm() <= q.Term && // read last: an earlier leader may lack what was applied
		t.isCoveredBySnapshot(q.PrevLogEntry, q.PrevLogTerm)
	if !covered && q.LeaderCommitIndex <= compared {
		return r
	}
	corrected := *q // a copy: a leader in the same process reads its own
	corrected.LeaderCommitIndex = min(q.LeaderCommitIndex, compared)
	if covered {
		corrected.PrevLogEntry, corrected.PrevLogTerm = 0, 0
		if i := slices.IndexFunc(q.Entries, func(l *raft.Log) bool { return l.Index > applied }); i >= 0 {
			corrected.Entries = q.Entries[i:]
		} else {
			corrected.Entries = nil
		}
	}
	r.Command = &corrected
	return r
}

// isCoveredBySnapshot reports whether a snapshot has replaced an applied entry: the log lacks it,
// or has one that was never committed. That one and those before it are deleted, since this master
// may lead one day.
func (t *transport) isCoveredBySnapshot(index, term uint64) bool {
	var own raft.Log
	switch err := t.log.GetLog(index, &own); {
	case errors.Is(err, raft.ErrLogNotFound):
		return true
	case err != nil || own.Term == term:
		return false
	}
	return t.deleteLogUpTo(index) == nil
}

// deleteLogUpTo deletes the log up to an entry, also if older snapshots would need it.
func (n *Node) deleteLogUpTo(index uint64) error {
	first, err := n.guard.FirstIndex()
	if err != nil {
		return err
	}
	if err := n.guard.logStore.DeleteRange(first, index); err != nil {
		return err
	}
	return n.log.DeleteRange(index, index) // empties the cache
}
