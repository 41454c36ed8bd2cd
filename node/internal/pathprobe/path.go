package pathprobe

import (
	"time"

	"github.com/berthdev/berth/cluster/timing"
)

const (
	// mostMisses is the number of unanswered tests in a row that make a peer unreachable. Counting tests instead of
	// time keeps a prober that was starved or frozen from blaming its peers.
	mostMisses = int((timing.PathFailure - Period - time.Second) / answerTime)
	// confirmingMisses are enough if others suspect the peer already.
	confirmingMisses = mostMisses * 2 / 3
	// patientRounds is the number of failed rounds that make a problem. A new peer has as long to set up its routes.
	patientRounds = 4
	// deadRounds is the number of rounds without an answer after which open connections are given up.
	deadRounds  = int(timing.PathFailure/Period) + 1
	smallPacket = 64
)

// smallerPackets are tried on a path that drops large packets, to find an MTU that works.
var smallerPackets = []int{1450, 1400, 1350, 1300, 1200, 1000, 576}

// path is what the tests have shown about one peer.
type path struct {
	Peer
	answered     bool // at any time
	urgent       bool // the opinion of others has changed since the last test
	unreachable  bool
	misses       int // tests since the last answer
	silentRounds int // rounds since the last answer
	failedRounds int // rounds since the last answer of full size, while the peer was not excused
	passes       int // see Failure
}

// undecided reports whether the peer must be tested before the next round.
func (x *path) undecided() bool {
	missing := x.misses > 0 && !x.unreachable
	mayBeStarting := !x.answered && !x.Suspected
	return x.urgent || missing && !mayBeStarting
}

// watched reports whether the peer must be tested before its turn.
func (x *path) watched() bool { return x.Suspected || x.misses > 0 || x.failedRounds > 0 }

// packets returns the packets for a round.
func (x *path) packets() []packet {
	packets := []packet{{x.Gateway, smallPacket}, {x.Gateway, x.MTU}}
	if x.failedRounds == 0 || x.misses > 0 {
		return packets
	}
	for _, size := range smallerPackets {
		if size < x.MTU {
			packets = append(packets, packet{x.Gateway, size})
		}
	}
	return packets
}

// countRound counts a round as failed. An answer takes that back, even if it arrives late.
func (x *path) countRound() {
	x.silentRounds++
	if !x.Excused {
		x.failedRounds++
	}
}

// answer records the answer to a packet of a size.
func (x *path) answer(size int) {
	x.answered, x.unreachable = true, false
	x.misses, x.silentRounds = 0, 0
	x.passes = max(x.passes, size) // one lost packet does not change the advice
	if size >= x.MTU {
		x.failedRounds, x.passes = 0, 0
	}
}

// miss records a test without an answer.
func (x *path) miss() {
	x.misses++
	confirmed := x.Suspected && x.misses >= confirmingMisses
	stopped := x.answered && x.misses >= mostMisses
	if confirmed || stopped || x.silentRounds >= patientRounds {
		x.unreachable, x.passes = true, 0
	}
}
