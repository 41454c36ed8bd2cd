// Package fitness decides whether load balancers should use an ingress node. A node with a handicap steps back only
// for another ingress node that is better off, so a fault that all nodes share takes none of them out.
package fitness

import (
	"time"

	"github.com/berthdev/berth/cluster/timing"
)

// Nodes notice the same event at different times. These margins keep the first one from looking better or worse.
const (
	contactMargin  = timing.Heartbeat * 11 / 10
	recoveryMargin = timing.Heartbeat + timing.SecondTry
	pathMargin     = timing.Heartbeat
)

// Facts is what a node knows about itself.
type Facts struct {
	Contact   time.Time // when the masters last answered
	Starting  bool      // it has only the view that an earlier agent saved
	Behind    bool      // its view lags behind the leader's
	Alone     bool      // it reaches none of several peers
	Isolated  bool      // it is alone, and the peers reach each other
	Stranded  int       // the number of services whose pods are all out of its reach
	SiteDown  bool      // the ingresses lead only to those services, so even a sole survivor loses nothing by failing
	Relieved  bool      // its view has another ingress node that reports and is not isolated
	Withdrawn bool      // it is drained, and its view has another node that takes over
	Peers     []string  // the nodes to compare itself with
}

// Report is what a node answers to a peer with a handicap. It has durations, because clocks differ.
type Report struct {
	Serves   bool          `json:"serves"`   // it is an ingress node, and has not withdrawn
	Silence  time.Duration `json:"silence"`  // since the masters last answered
	Working  time.Duration `json:"working"`  // since it was last cut off; 0 while it is
	Stranded int           `json:"stranded"` // see Facts
	Steady   time.Duration `json:"steady"`   // since Stranded last changed
}

// state is a node's facts with their history.
type state struct {
	Facts
	now      time.Time
	cutOffAt time.Time // when cutOff was last true
	changed  time.Time // when Stranded last changed
	heldTill time.Time // the end of its hold-down
}

// observe moves the state to the present.
func (s *state) observe(f Facts, now time.Time) {
	first := s.now.IsZero()
	frozen := !first && now.Sub(s.now) > ObservePeriod+timing.Suspicion
	wasCutOff := s.cutOff()
	if first || f.Stranded != s.Stranded {
		s.changed = now
	}
	s.Facts, s.now = f, now
	if first || frozen || wasCutOff || s.cutOff() {
		s.cutOffAt = now
	}
	if frozen || s.Alone && s.cutOff() {
		s.holdDown()
	}
}

func (s *state) holdDown() { s.heldTill = s.now.Add(timing.HoldDown) }

func (s *state) held() bool { return s.now.Before(s.heldTill) }

func (s *state) silent() bool { return s.now.Sub(s.Contact) > timing.Suspicion }

func (s *state) outdated() bool { return s.silent() || s.Starting || s.Behind }

func (s *state) cutOff() bool { return s.outdated() || s.Isolated }

func (s *state) handicapped() bool { return s.cutOff() || s.held() || s.Stranded > 0 || s.Withdrawn }

func (s *state) report() Report {
	return Report{Silence: s.now.Sub(s.Contact), Working: s.now.Sub(s.cutOffAt), Stranded: s.Stranded, Steady: s.now.Sub(s.changed)}
}

// comparison has the report of a peer, and this node's own from when it asked.
type comparison struct {
	own, peer Report
	asked     time.Time
}

// unfit returns why load balancers should not use the node, or "".
func (s *state) unfit(peers map[string]comparison) string {
	const drained = "it is drained"
	if s.Withdrawn && !s.silent() {
		return drained
	}
	for name, c := range peers {
		if s.Withdrawn && c.peer.Serves { // without the masters, only a peer can confirm that it still takes over
			return drained
		}
		if why := s.worseOff(c.own, c.peer); why != "" {
			return why + ", unlike node " + name
		}
	}
	if !s.Relieved {
		return ""
	}
	if s.Isolated && !s.outdated() {
		return "it reaches no other node, while those reach each other"
	}
	if s.silent() && s.Alone && s.SiteDown && len(peers) == 0 {
		return "it reaches neither the masters, nor other nodes, nor any pod of a service behind an ingress"
	}
	return ""
}

// worseOff returns in what way the node is worse off than a peer, or "". Nodes are ordered by whether they are cut off,
// then by their stranded services, and then by how long they have worked. The best one therefore never steps back.
func (s *state) worseOff(own, peer Report) string {
	if !peer.Serves || peer.Working <= recoveryMargin {
		return ""
	}
	steady := min(own.Steady, peer.Steady) >= pathMargin
	workedLonger := peer.Working > own.Working+recoveryMargin
	switch {
	case s.silent() && own.Silence <= peer.Silence+contactMargin:
		return "" // the peer may be about to miss the masters too
	case s.outdated():
		return "it has no current view of the network"
	case s.Isolated, steady && peer.Stranded < s.Stranded:
		return "it cannot reach the pods of some services"
	case s.held() && workedLonger && peer.Stranded <= s.Stranded:
		return "it was cut off a moment ago"
	}
	return ""
}
