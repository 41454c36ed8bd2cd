package consensus

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// transport carries Raft's messages between masters. It wraps a transport of the
// Raft library and corrects faults of it, two here and two in correctAppend:
//
//   - The library handles heartbeats concurrently with its main loop, where a heartbeat of a
//     newer term changes the term under a leader that is appending an entry, so that
//     two logs have different entries of one index and term (hashicorp/raft issue
//     695). Here a heartbeat that changes anything goes through the main loop. One
//     that changes nothing is answered at once: the main loop of a follower waits for
//     its disk, and the leader must not lose its lease over that.
//   - A goroutine that sends entries can wait for ever in a pipeline that only this
//     goroutine would close: the follower gets no more entries, and raft.Shutdown never
//     returns. Here a refusal by the follower closes a pipeline, and Close closes all.
type transport struct {
	raft.Transport
	member        *member
	old           asReleased
	requests      chan raft.RPC // to the main loop
	contacts      chan raft.RPC // heartbeats that were answered, for its election timer
	closing       chan struct{}
	log           raft.LogStore
	deleteLogUpTo func(index uint64) error
	follower      atomic.Pointer[raft.Raft] // nil until Raft runs; log and forget are set before

	commits   commitNotices
	backlog   backlog
	givingWay func() error // see Node.givingWay

	mu        sync.Mutex
	closed    bool
	pipelines map[*pipeline]bool
}

func newTransport(inner raft.Transport, m *member, old asReleased) *transport {
	t := &transport{
		Transport: inner, member: m, old: old, requests: make(chan raft.RPC), contacts: make(chan raft.RPC, 1), closing: make(chan struct{}), pipelines: map[*pipeline]bool{},
		givingWay: func() error { return nil },
		commits:   commitNotices{followers: map[raft.ServerID]*followerLog{}, wake: make(chan struct{}, 1)},
	}
	go t.deliver()
	return t
}

// deliver passes requests to the main loop, one at a time.
func (t *transport) deliver() {
	for {
		var r raft.RPC
		select {
		case r = <-t.Transport.Consumer():
		case r = <-t.contacts:
		case <-t.closing:
			return
		}
		if t.refuseVote(r) {
			continue
		}
		if !t.passToRaft(t.correctAppend(r)) {
			return
		}
	}
}

// passToRaft passes a request to the main loop. It waits for the end of a snapshot's installation,
// during which the loop takes nothing else, because correctAppend depends on its result.
func (t *transport) passToRaft(r raft.RPC) bool {
	answers, installed := r.RespChan, make(chan raft.RPCResponse, 1)
	_, snapshot := r.Command.(*raft.InstallSnapshotRequest)
	if snapshot {
		r.RespChan = installed
	}
	select {
	case t.requests <- r:
	case <-t.closing:
		return false
	}
	if !snapshot {
		return true
	}
	select {
	case answer := <-installed:
		answers <- answer
		return true
	case <-t.closing:
		return false
	}
}

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.requests }

// SetHeartbeatHandler implements raft.Transport. The library's handler is not used.
func (t *transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	if !t.old.fastHeartbeats {
		handle = t.heartbeat
	}
	t.Transport.SetHeartbeatHandler(handle)
}

// heartbeat answers a heartbeat, or passes it to the main loop if it is more than a confirmation of
// the leader that this master already follows.
//
// The answer is correct at that moment: a master changes its term in memory before it sends a vote,
// so a follower that still has the leader's term has not voted for another one. Linearizable reads
// of the leader depend on that.
func (t *transport) heartbeat(r raft.RPC) {
	request, _ := r.Command.(*raft.AppendEntriesRequest)
	if answer := t.confirm(request); answer != nil {
		r.Respond(answer, nil)
		select {
		case t.contacts <- raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)}:
		default: // the main loop has not taken the last one yet
		}
		return
	}
	select {
	case t.requests <- r:
	case <-t.closing:
	}
}

// confirm returns the answer to a heartbeat that changes neither term, role nor leader of this
// master, and nil for others.
func (t *transport) confirm(request *raft.AppendEntriesRequest) *raft.AppendEntriesResponse {
	f := t.follower.Load()
	if f == nil || request == nil || f.State() != raft.Follower {
		return nil
	}
	if _, leader := f.LeaderWithID(); leader == "" || leader != raft.ServerID(request.ID) {
		return nil
	}
	last := f.LastIndex()
	if f.CurrentTerm() != request.Term { // read last: it decides
		return nil
	}
	return &raft.AppendEntriesResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: request.ProtocolVersion}, Term: request.Term, LastLog: last, Success: true}
}

// refuseVote answers requests for a vote that this master has to refuse: it lacks entries that it
// once had, and the candidate lacks them, too.
func (t *transport) refuseVote(r raft.RPC) bool {
	old := t.member.catchingUp()
	if old == nil {
		return false
	}
	switch q := r.Command.(type) {
	case *raft.RequestVoteRequest:
		if !old.reachedBy(q.LastLogTerm, q.LastLogIndex) {
			r.Respond(&raft.RequestVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: q.ProtocolVersion}, Term: q.Term}, nil)
			return true
		}
	case *raft.RequestPreVoteRequest:
		if !old.reachedBy(q.LastLogTerm, q.LastLogIndex) {
			r.Respond(&raft.RequestPreVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: q.ProtocolVersion}, Term: q.Term}, nil)
			return true
		}
	case *raft.TimeoutNowRequest:
		r.Respond(&raft.TimeoutNowResponse{}, errCatchingUp)
		return true
	}
	return false
}

var errCatchingUp = errors.New("this master does not have all entries yet and cannot stand for election")

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(id raft.ServerID, target raft.ServerAddress, request *raft.RequestVoteRequest, answer *raft.RequestVoteResponse) error {
	if t.member.catchingUp() != nil {
		return errCatchingUp
	}
	return t.Transport.RequestVote(id, target, request, answer)
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, request *raft.RequestPreVoteRequest, answer *raft.RequestPreVoteResponse) error {
	if t.member.catchingUp() != nil {
		return errCatchingUp
	}
	return t.Transport.(raft.WithPreVote).RequestPreVote(id, target, request, answer)
}

// pipeline is an open pipeline to a follower.
type pipeline struct {
	raft.AppendPipeline
	of      *transport
	id      raft.ServerID
	target  raft.ServerAddress
	answers chan raft.AppendFuture
	closed  chan struct{}
	once    sync.Once
}

// AppendEntriesPipeline implements raft.Transport.
func (t *transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.Transport.AppendEntriesPipeline(id, target)
	if err != nil || t.old.endless {
		return inner, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, errors.Join(raft.ErrTransportShutdown, inner.Close())
	}
	p := &pipeline{AppendPipeline: inner, of: t, id: id, target: target, answers: make(chan raft.AppendFuture), closed: make(chan struct{})}
	t.pipelines[p] = true
	go p.forward()
	return p, nil
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

// forward passes the follower's answers to Raft. After a refusal Raft reads no more of them while
// it may still be waiting to send, so a refusal ends the pipeline; Raft then continues without one.
func (p *pipeline) forward() {
	for {
		select {
		case f := <-p.AppendPipeline.Consumer():
			refused := f.Error() != nil || !f.Response().Success
			if !refused {
				p.of.commits.accepted(p.id, p.target, f.Request())
			}
			select {
			case p.answers <- f:
			case <-p.closed:
				return
			}
			if refused {
				_ = p.Close() // its connection may have ended already
				return
			}
		case <-p.closed:
			return
		}
	}
}

// Close implements raft.AppendPipeline. It may be called more than once.
func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	p.of.mu.Lock()
	delete(p.of.pipelines, p)
	p.of.mu.Unlock()
	return p.AppendPipeline.Close()
}

// Close implements raft.WithClose. It may be called more than once.
func (t *transport) Close() error {
	t.mu.Lock()
	if !t.closed {
		t.closed = true
		close(t.closing)
	}
	open := slices.Collect(maps.Keys(t.pipelines))
	t.mu.Unlock()
	var errs []error
	for _, p := range open {
		errs = append(errs, p.Close())
	}
	return errors.Join(append(errs, t.Transport.(raft.WithClose).Close())...)
}
