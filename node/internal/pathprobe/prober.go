// Package pathprobe tests the paths to the pods of other nodes. It pings their gateways from the node's own, so its
// packets travel like those of pods, and a peer's kernel answers them even while the peer's agent is down.
package pathprobe

import (
	"context"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/timing"
)

const (
	// Period is the time between two rounds. A peer that misses one is tested again at once.
	Period = timing.PathFailure / 2
	// Neighbors is the number of peers that a node should test in every round.
	Neighbors = 3
	// mostWatched limits the suspects in one test. Packets to a dead machine fill the socket's buffer while they wait
	// for ARP, so more of them would block those to healthy peers.
	mostWatched = 16
)

// Peer is another node.
type Peer struct {
	Name    string
	Gateway netip.Addr
	MTU     int // the size of the largest packet that pods send to it

	Neighbor  bool // it is tested in every round, and not only in turn
	Suspected bool // the masters or other nodes miss it, so it is tested at once and then watched
	Excused   bool // it is known to be broken, so its failure is no problem of the network
}

// Failure is a path that has dropped packets for several rounds.
type Failure struct {
	Peer
	Passes int // the size of the largest packet that was answered; 0 if none was
}

// Result is what the tests have shown so far.
type Result struct {
	Unreachable []string // the sorted names of the peers that answer no packet of any size
	Dead        []string // those of them that used to answer, and have not for timing.PathFailure
	Failures    []Failure
	Probed      bool // the first test has had a result
	Answered    bool // some peer has answered at some time
	Alone       bool // several peers are unreachable, and none answers
}

// Prober tests a bounded sample of peers. Its methods can be called concurrently.
type Prober struct {
	wake chan struct{} // has an element if SetPeers has news

	mu        sync.Mutex
	paths     []*path
	byGateway map[netip.Addr]*path // nil before the first SetPeers
	rounds    int
	heard     bool // some peer has answered since the last round began
	probed    bool
}

// New returns a prober without peers.
func New() *Prober { return &Prober{wake: make(chan struct{}, 1)} }

// SetPeers sets the peers.
func (p *Prober) SetPeers(peers []Peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.byGateway
	if known != nil && slices.EqualFunc(p.paths, peers, func(x *path, peer Peer) bool { return x.Peer == peer }) {
		return
	}
	p.paths, p.byGateway = make([]*path, len(peers)), make(map[netip.Addr]*path, len(peers))
	for i, peer := range peers {
		x := known[peer.Gateway]
		if x == nil || x.Name != peer.Name {
			x = &path{}
		}
		if peer.Excused || peer.MTU != x.MTU {
			x.failedRounds, x.passes = 0, 0
		}
		x.urgent = x.urgent || peer.Suspected != x.Suspected
		x.Peer = peer
		p.paths[i], p.byGateway[peer.Gateway] = x, x
	}
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Result returns the current verdicts.
func (p *Prober) Result() Result {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := Result{Probed: p.probed}
	for _, x := range p.paths {
		r.Answered = r.Answered || x.answered
		if x.unreachable {
			r.Unreachable = append(r.Unreachable, x.Name)
		}
		if x.unreachable && x.answered && x.silentRounds >= deadRounds {
			r.Dead = append(r.Dead, x.Name)
		}
		if x.failedRounds >= patientRounds {
			r.Failures = append(r.Failures, Failure{x.Peer, x.passes})
		}
	}
	slices.Sort(r.Unreachable)
	slices.Sort(r.Dead)
	neighborAnswers := slices.ContainsFunc(p.paths, func(x *path) bool { return x.Neighbor && !x.unreachable })
	r.Alone = len(r.Unreachable) > 1 && !neighborAnswers && !p.heard
	return r
}

// Run tests the paths from an address of this machine until ctx ends. It calls changed when there is a new Result.
func (p *Prober) Run(ctx context.Context, from netip.Addr, changed func()) error {
	socket, err := listen(from)
	if err != nil {
		return err
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	p.run(ctx, socket.exchange, changed)
	return nil
}

// exchanger sends packets, and returns the size of the largest answer from each address.
type exchanger func([]packet) map[netip.Addr]int

func (p *Prober) run(ctx context.Context, exchange exchanger, changed func()) {
	select {
	case <-ctx.Done():
	case <-p.wake:
	}
	var last Result
	var nextRound time.Time
	for ctx.Err() == nil {
		began := time.Now()
		if began.Before(nextRound) {
			p.retest(exchange)
		} else {
			nextRound = began.Add(Period)
			p.round(exchange)
		}
		if result := p.Result(); !reflect.DeepEqual(result, last) {
			last = result
			changed()
		}
		next, wake := nextRound, p.wake
		if sample, _ := p.nextRetest(); len(sample) > 0 {
			next, wake = began.Add(answerTime), nil // without a route, a test fails in no time
		}
		select {
		case <-ctx.Done():
		case <-wake:
		case <-time.After(time.Until(next)):
		}
	}
}

// round tests a sample of the peers with small and large packets.
func (p *Prober) round(exchange exchanger) {
	sample, packets := p.nextRound()
	passed := exchange(packets)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, x := range sample {
		x.countRound()
	}
	p.heard = false
	p.record(sample, passed)
}

// retest sends a small packet to the peers that await a verdict.
func (p *Prober) retest(exchange exchanger) {
	sample, packets := p.nextRetest()
	passed := exchange(packets)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record(sample, passed)
}

// record notes the outcome of a test; p.mu is held.
func (p *Prober) record(sample []*path, passed map[netip.Addr]int) {
	for _, x := range sample {
		x.urgent = false
		if passed[x.Gateway] == 0 {
			x.miss()
		}
	}
	for gateway, size := range passed {
		if x := p.byGateway[gateway]; x != nil {
			x.answer(size)
			p.heard = true
		}
	}
	if !p.probed {
		worst := 0
		for _, x := range p.paths {
			worst = max(worst, x.failedRounds)
		}
		p.probed = worst == 0 || worst >= patientRounds
	}
}

// nextRound returns the neighbors, one more peer and some suspects, and the packets for them.
func (p *Prober) nextRound() (sample []*path, packets []packet) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var watched, others []*path
	for _, x := range p.paths {
		switch {
		case x.Neighbor:
			sample = append(sample, x)
		case x.watched():
			watched = append(watched, x)
		default:
			others = append(others, x)
		}
	}
	sample = slices.Concat(sample, inTurn(others, 1, p.rounds), inTurn(watched, mostWatched, p.rounds))
	p.rounds++
	for _, x := range sample {
		packets = append(packets, x.packets()...)
	}
	return sample, packets
}

// inTurn returns up to n paths, and the following ones in the next round.
func inTurn(paths []*path, n, round int) (sample []*path) {
	for i := range min(n, len(paths)) {
		sample = append(sample, paths[(round*n+i)%len(paths)])
	}
	return sample
}

// nextRetest returns the first peers that await a verdict, and the packets for them.
func (p *Prober) nextRetest() (sample []*path, packets []packet) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, x := range p.paths {
		if x.undecided() && len(sample) < mostWatched {
			sample = append(sample, x)
			packets = append(packets, packet{x.Gateway, smallPacket})
		}
	}
	return sample, packets
}
