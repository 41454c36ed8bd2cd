// Package pathprobe tests the paths to the pods of other nodes. It pings their gateways from the node's own, so its
// packets travel like those of pods, and a peer's kernel answers them even while the peer's agent is down.
package pathprobe

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// Period is the time between two rounds.
	Period = 4 * time.Second
	// A path has failed after this many rounds without an answer, which took at least this long.
	failedRounds = 3
	failedTime   = 3 * Period
	// neighbors is the number of peers that a node tests in every round, and mostPeers limits all of a round.
	neighbors   = 3
	mostPeers   = 8
	smallPacket = 64
)

// smallerPackets are tried on a path that drops large packets, to find an MTU that works.
var smallerPackets = []int{1450, 1400, 1350, 1300, 1200, 1000, 576}

// Peer is another node.
type Peer struct {
	Name    string
	Gateway netip.Addr
	MTU     int // the size of the largest packet that pods send to it
}

// Failure is a path that drops packets.
type Failure struct {
	Peer
	Passes int // the size of the largest packet that was answered; 0 if none was
}

// suspect is a peer whose last rounds have failed.
type suspect struct {
	Failure
	since  time.Time
	rounds int
	failed bool
}

// Prober tests a bounded sample of peers. Its methods can be called concurrently.
type Prober struct {
	begun chan struct{} // closed by the first SetPeers

	mu       sync.Mutex
	peers    []Peer
	suspects map[Peer]*suspect // nil before the first SetPeers
	round    int
	probed   bool
}

// New returns a prober without peers.
func New() *Prober { return &Prober{begun: make(chan struct{})} }

// SetPeers sets the peers. The first ones are tested in every round, and the others in turn.
func (p *Prober) SetPeers(peers []Peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.suspects == nil {
		p.suspects = map[Peer]*suspect{}
		close(p.begun)
	}
	p.peers = peers
	maps.DeleteFunc(p.suspects, func(x Peer, _ *suspect) bool { return !slices.Contains(peers, x) })
}

// Failures returns the failed paths by the names of their peers, and whether the first test has had a result.
func (p *Prober) Failures() (failures []Failure, probed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.suspects {
		if s.failed {
			failures = append(failures, s.Failure)
		}
	}
	slices.SortFunc(failures, func(a, b Failure) int { return cmp.Compare(a.Name, b.Name) })
	return failures, p.probed
}

// Run tests the paths from an address of this machine until ctx ends. It calls changed when Failures has a new result.
func (p *Prober) Run(ctx context.Context, from netip.Addr, changed func()) error {
	socket, err := listen(from)
	if err != nil {
		return err
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	select {
	case <-ctx.Done():
	case <-p.begun:
	}
	for tick := time.Tick(Period); ctx.Err() == nil; {
		before, probed := p.Failures()
		p.test(socket.exchange, time.Now())
		if after, now := p.Failures(); now != probed || !slices.Equal(before, after) {
			changed()
		}
		select {
		case <-ctx.Done():
		case <-tick:
		}
	}
	return nil
}

// test runs one round. exchange returns the size of the largest answered packet for each address.
func (p *Prober) test(exchange func([]packet) map[netip.Addr]int, now time.Time) {
	sample, packets := p.nextRound()
	passed := exchange(packets)
	p.mu.Lock()
	defer p.mu.Unlock()
	failed := false
	for _, x := range sample {
		size := passed[x.Gateway]
		if size >= x.MTU {
			delete(p.suspects, x)
			continue
		}
		s := cmp.Or(p.suspects[x], &suspect{Failure: Failure{Peer: x}, since: now})
		if size > 0 {
			size = max(size, s.Passes) // one lost packet does not change the advice
		}
		s.Passes, s.rounds = size, s.rounds+1
		s.failed = s.rounds >= failedRounds && now.Sub(s.since).Round(Period) >= failedTime
		p.suspects[x], failed = s, failed || s.failed
	}
	p.probed = p.probed || failed || len(p.suspects) == 0
}

// nextRound returns the suspects, the neighbors and one more peer, and the packets for them.
func (p *Prober) nextRound() (sample []Peer, packets []packet) {
	p.mu.Lock()
	defer p.mu.Unlock()
	sample = slices.Collect(maps.Keys(p.suspects))
	more := slices.Clone(p.peers[:min(neighbors, len(p.peers))])
	if others := p.peers[len(more):]; len(others) > 0 {
		more, p.round = append(more, others[p.round%len(others)]), p.round+1
	}
	for _, x := range more {
		if p.suspects[x] == nil && len(sample) < mostPeers {
			sample = append(sample, x)
		}
	}
	for _, x := range sample {
		packets = append(packets, packet{x.Gateway, smallPacket}, packet{x.Gateway, x.MTU})
		for _, size := range smallerPackets {
			if p.suspects[x] != nil && size < x.MTU {
				packets = append(packets, packet{x.Gateway, size})
			}
		}
	}
	return sample, packets
}
