package pathprobe

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/timing"
)

// start runs a prober on a network that loses some packets. It returns whether a peer has ever been unreachable.
func start(t *testing.T, p *Prober, lost func(packet) bool) *atomic.Bool {
	var alarm atomic.Bool
	exchange := func(packets []packet) map[netip.Addr]int {
		arrived := slices.DeleteFunc(slices.Clone(packets), lost)
		if len(arrived) < len(packets) {
			select {
			case <-time.After(answerTime):
			case <-t.Context().Done():
			}
		}
		return upTo(1500)(arrived)
	}
	go p.run(t.Context(), exchange, func() { alarm.CompareAndSwap(false, len(p.Result().Unreachable) > 0) })
	return &alarm
}

func TestVerdictComesInTime(t *testing.T) {
	for offset := time.Millisecond; offset < Period; offset += 700 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			p, cut := withPeers(2), time.Now().Add(offset)
			start(t, p, func(packet) bool { return time.Now().After(cut) })
			time.Sleep(offset + timing.PathFailure)
			if r := p.Result(); len(r.Unreachable) != 2 || !r.Alone || len(r.Failures)+len(r.Dead) > 0 {
				t.Errorf("cut at %s: %+v", offset, r)
			}
			time.Sleep(Period + time.Second)
			if r := p.Result(); len(r.Dead) != 2 {
				t.Errorf("cut at %s, later: %+v", offset, r)
			}
		})
	}
}

func TestNoFalseAlarms(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for name, lost := range map[string]func(packet, time.Duration) bool{
		"2% loss each way": func(packet, time.Duration) bool { return random.IntN(100) < 4 },
		"small MTU":        func(x packet, _ time.Duration) bool { return x.size > 1000 },
		"new node":         func(_ packet, at time.Duration) bool { return at < 11*time.Second },
		"frozen prober": func(_ packet, at time.Duration) bool {
			if at == Period {
				time.Sleep(time.Minute)
			}
			return at == Period || at == Period+time.Minute
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			alarm := start(t, withPeers(3), func(x packet) bool { return lost(x, time.Since(began)) })
			time.Sleep(time.Hour)
			if alarm.Load() {
				t.Errorf("%s: a peer was unreachable", name)
			}
		})
	}
}

func TestSuspectsOfOthersAreTestedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := withPeers(1000)
		var peers []Peer
		for _, x := range p.paths {
			peers = append(peers, x.Peer)
		}
		dead := peers[700].Gateway
		start(t, p, func(x packet) bool { return x.to == dead })
		time.Sleep(time.Second)
		peers[700].Suspected, peers[700].Excused, peers[800].Suspected = true, true, true
		p.SetPeers(peers)
		for _, pause := range []time.Duration{2100 * time.Millisecond, time.Minute} {
			time.Sleep(pause)
			if r := p.Result(); !slices.Equal(r.Unreachable, []string{"n700"}) || r.Alone || len(r.Failures)+len(r.Dead) > 0 {
				t.Errorf("after %s: %+v", pause, r)
			}
		}
	})
}
