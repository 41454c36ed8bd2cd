package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// commitNotices lets followers apply an entry soon after its commit. The Raft library sends the commit index only
// with the next entry, or after its CommitTimeout. A short timeout would still delay the watches at followers, and
// its messages would keep idle masters busy. So the leader sends an empty append request itself, which follows the
// last entry that the follower has accepted. If that fails, the library's timeout still applies.
type commitNotices struct {
	mu        sync.Mutex
	followers map[raft.ServerID]*followerLog
	wake      chan struct{} // has an element if a follower has accepted entries
}

// followerLog is what a follower has got in one term.
type followerLog struct {
	address raft.ServerAddress
	notice  raft.AppendEntriesRequest // an empty request that follows its last entry
	told    uint64                    // the highest commit index that was sent to it
}

// noticeDelay is how long a notice waits for the commit, and for a next entry that would make it unnecessary.
const noticeDelay = time.Millisecond

// lastEntry returns the entry up to which the logs are equal if a follower accepts a request.
func lastEntry(q *raft.AppendEntriesRequest) (index, term uint64) {
	if n := len(q.Entries); n > 0 {
		return q.Entries[n-1].Index, q.Entries[n-1].Term
	}
	return q.PrevLogEntry, q.PrevLogTerm
}

// sent records a request that is on its way.
func (c *commitNotices) sent(id raft.ServerID, q *raft.AppendEntriesRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.followers[id]; f != nil {
		index, _ := lastEntry(q)
		f.told = max(f.told, min(q.LeaderCommitIndex, index))
	}
}

// accepted records a request that a follower has accepted.
func (c *commitNotices) accepted(id raft.ServerID, address raft.ServerAddress, q *raft.AppendEntriesRequest) {
	index, term := lastEntry(q)
	if index <= q.LeaderCommitIndex { // also a heartbeat
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	told := q.LeaderCommitIndex
	if f := c.followers[id]; f != nil && f.notice.Term == q.Term {
		told = max(told, f.told)
	}
	c.followers[id] = &followerLog{address: address, told: told, notice: raft.AppendEntriesRequest{
		RPCHeader: q.RPCHeader, Term: q.Term, PrevLogEntry: index, PrevLogTerm: term,
	}}
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// due returns the notices for a commit index of a term, and whether some followers await a later commit.
func (c *commitNotices) due(term, commit uint64) (notices map[raft.ServerID]followerLog, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	notices = map[raft.ServerID]followerLog{}
	for id, f := range c.followers {
		if known := min(commit, f.notice.PrevLogEntry); f.notice.Term == term && known > f.told {
			f.told, f.notice.LeaderCommitIndex = known, known
			notices[id] = *f
		}
		if f.notice.Term != term || f.told >= f.notice.PrevLogEntry {
			delete(c.followers, id)
		}
	}
	return notices, len(c.followers) > 0
}

// announceCommits sends the notices until the node closes.
func (n *Node) announceCommits() {
	c := &n.transport.commits
	var again <-chan time.Time
	for delay := noticeDelay; ; {
		select {
		case <-n.closing:
			return
		case <-c.wake:
			if again == nil || delay > noticeDelay {
				delay, again = noticeDelay, time.After(noticeDelay)
			}
			continue
		case <-again:
		}
		commit := n.raft.CommitIndex()
		leads := n.raft.State() == raft.Leader
		term := n.raft.CurrentTerm() // read last: the commit index of a later term may stand for other entries
		if !leads {
			term = 0
		}
		notices, more := c.due(term, commit)
		for id, f := range notices {
			_ = n.transport.Transport.AppendEntries(id, f.address, &f.notice, new(raft.AppendEntriesResponse)) // the library notices what has gone wrong
		}
		if again = nil; more {
			delay = min(2*delay, n.config.ElectionTimeout)
			again = time.After(delay)
		}
	}
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, q *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	if err := t.givingWay(); err != nil {
		return err
	}
	err := t.Transport.AppendEntries(id, target, q, answer)
	if err == nil && answer.Success {
		t.commits.accepted(id, target, q)
	}
	return err
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(q *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if err := p.of.givingWay(); err != nil {
		return nil, err
	}
	p.of.commits.sent(p.id, q)
	return p.AppendPipeline.AppendEntries(q, answer)
}
