package consensus

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/berthdev/berth/cluster/object"
)

// peerHealth records which masters do not answer the leader's heartbeats, and since when.
type peerHealth struct {
	mu     sync.Mutex
	silent map[raft.ServerID]time.Time // when each was last heard; zero if that is not known
	led    time.Time                   // when this master had led long enough to have heard all that answer
	before contact                     // contact with the previous leader
}

// contact is when a leader was last heard; the time is zero while it leads.
type contact struct {
	leader raft.ServerID
	last   time.Time
}

// observe reads events of raft until the node closes.
func (p *peerHealth) observe(n *Node) {
	p.silent = map[raft.ServerID]time.Time{}
	events := make(chan raft.Observation, 64)
	observer := raft.NewObserver(events, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.FailedHeartbeatObservation, raft.ResumedHeartbeatObservation, raft.PeerObservation, raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	n.raft.RegisterObserver(observer)
	n.done.Go(func() {
		defer n.raft.DeregisterObserver(observer)
		for {
			select {
			case <-n.closing:
				return
			case o := <-events:
				p.mu.Lock()
				switch d := o.Data.(type) {
				case raft.FailedHeartbeatObservation:
					p.silent[d.PeerID] = p.lastHeard(d)
				case raft.ResumedHeartbeatObservation:
					delete(p.silent, d.PeerID)
				case raft.PeerObservation: // removed or added: its state is not known
					delete(p.silent, d.Peer.ID)
				case raft.LeaderObservation:
					if id := d.LeaderID; id != "" && string(id) != n.config.ID {
						p.before = contact{leader: id}
					} else if p.before.last.IsZero() {
						p.before.last = n.raft.LastContact()
					}
				case raft.RaftState:
					clear(p.silent) // another leadership: each leader observes for itself
					p.led = time.Now().Add(n.config.ElectionTimeout)
				}
				p.mu.Unlock()
			}
		}
	})
}

// lastHeard returns when a master that does not answer was last heard; zero if that was before this
// master led. For the previous leader it is the last contact as its follower.
func (p *peerHealth) lastHeard(d raft.FailedHeartbeatObservation) time.Time {
	switch {
	case d.LastContact.After(p.led): // earlier times may come from the library, which starts with the time of the election
		return d.LastContact.UTC()
	case d.PeerID == p.before.leader:
		return p.before.last.UTC()
	}
	return time.Time{}
}

// Masters lists the members, ordered by name. Only the leader knows which of the others are alive;
// elsewhere all but the leader and this master are Unknown.
func (n *Node) Masters() ([]object.Master, error) {
	f := n.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, n.translate(err)
	}
	_, leader := n.raft.LeaderWithID()
	leads := n.raft.State() == raft.Leader
	problems, versions, storage := map[string]string{}, map[string]string{}, map[string]object.MasterStorage{}
	for _, s := range f.Configuration().Servers {
		problems[string(s.ID)] = n.problemOf(string(s.ID))
		versions[string(s.ID)] = n.versionOf(string(s.ID))
		storage[string(s.ID)] = n.storageOf(string(s.ID))
	}
	n.heartbeats.mu.Lock()
	defer n.heartbeats.mu.Unlock()
	var out []object.Master
	for _, s := range f.Configuration().Servers {
		raftAddr, apiAddr := splitAddress(s.Address)
		since, silent := n.heartbeats.silent[s.ID]
		known := leads || s.ID == leader || string(s.ID) == n.config.ID
		out = append(out, object.Master{
			Name: string(s.ID), Raft: raftAddr, API: apiAddr, Voter: s.Suffrage == raft.Voter, Leader: s.ID == leader,
			Alive: known && !silent, Unknown: !known, Problem: problems[string(s.ID)], SilentSince: since, Storage: storage[string(s.ID)],
			Version: versions[string(s.ID)],
		})
	}
	slices.SortFunc(out, func(a, b object.Master) int { return cmp.Compare(a.Name, b.Name) })
	return out, nil
}

// voters returns the members that vote, this one included.
func (n *Node) voters() []raft.Server {
	f := n.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.Configuration().Servers), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
}

// AddVoter adds a running master as a member, or changes a member's addresses. Only the leader can
// do it. It connects to the new master first, because one that does not answer would count for the
// quorum all the same.
func (n *Node) AddVoter(ctx context.Context, m object.Master) error {
	if err := n.waitLeading(ctx); err != nil {
		return err
	}
	address := joinAddress(m.Raft, m.API)
	if n.streams != nil && m.Name != n.config.ID {
		conn, err := n.streams.connect(ctx, address)
		if err != nil {
			e := object.Errorf(object.CodeUnavailable, object.Ref{}, "master %s does not answer at %s: %w", m.Name, m.Raft, err)
			e.Hint = "Start it first, and check that this address can be reached from " + n.config.ID + " and is not its loopback address."
			return e
		}
		conn.Close()
	}
	if err := n.checkMove(ctx, raft.ServerID(m.Name), address); err != nil {
		return err
	}
	return n.change(ctx, n.raft.AddVoter(raft.ServerID(m.Name), address, 0, n.config.ElectionTimeout*5))
}

// Remove removes a master from the members. Only the leader can do it; it may remove itself.
func (n *Node) Remove(ctx context.Context, id string) error {
	if err := n.waitLeading(ctx); err != nil {
		return err
	}
	masters, err := n.Masters()
	if err != nil {
		return err
	}
	known, voters, healthy := false, 0, 0
	for _, s := range masters {
		known = known || s.Name == id
		if s.Voter && s.Name != id {
			voters++
			if s.Alive {
				healthy++
			}
		}
	}
	switch {
	case !known:
		return &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("there is no master %q", id), Hint: "See berth master list."}
	case voters == 0:
		return &object.Error{Code: object.CodeInvalid, Message: "it is the only master", Hint: "Let another join first."}
	case healthy <= voters/2:
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("without %s only %d of %d masters would be healthy, too few to decide anything", id, healthy, voters), Hint: "Bring the others back first."}
	}
	return n.change(ctx, n.raft.RemoveServer(raft.ServerID(id), 0, n.config.ElectionTimeout*5))
}

func (n *Node) change(ctx context.Context, f raft.Future) error {
	select {
	case err := <-futureDone(f):
		if err != nil {
			return n.translate(err)
		}
		return nil
	case <-ctx.Done():
		return timeout(ctx, "")
	}
}

// TransferLeadership transfers the leadership to another master, the given one or, if id is empty,
// the one with the newest log. Writes pause for milliseconds.
func (n *Node) TransferLeadership(ctx context.Context, id string) error {
	if n.raft.State() != raft.Leader {
		return n.notLeader()
	}
	if id == "" {
		return n.change(ctx, n.raft.LeadershipTransfer())
	}
	masters, err := n.Masters()
	if err != nil {
		return err
	}
	for _, s := range masters {
		if s.Name == id {
			return n.change(ctx, n.raft.LeadershipTransferToServer(raft.ServerID(id), joinAddress(s.Raft, s.API)))
		}
	}
	return &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("there is no master %q", id), Hint: "See berth master list."}
}
