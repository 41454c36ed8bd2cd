package pathprobe

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/clustertest/machine"
)

func withPeers(n int) *Prober {
	p, peers := New(), make([]Peer, n)
	for i := range peers {
		peers[i] = Peer{Name: fmt.Sprint("n", i), Gateway: netip.AddrFrom4([4]byte{127, byte(i >> 8), byte(i), 1}), MTU: 1450, Neighbor: i < Neighbors}
	}
	p.SetPeers(peers)
	return p
}

// upTo is a network that answers packets up to a size.
func upTo(size int) func([]packet) map[netip.Addr]int {
	return func(packets []packet) map[netip.Addr]int {
		passed := map[netip.Addr]int{}
		for _, x := range packets {
			if x.size <= size {
				passed[x.to] = max(passed[x.to], x.size)
			}
		}
		return passed
	}
}

func TestResults(t *testing.T) {
	for name, x := range map[string]struct {
		rounds []int // the size that passes in each
		want   string
	}{
		"healthy":      {[]int{1450}, "[] true"},
		"undecided":    {[]int{0, 0}, "[] false"},
		"short losses": {[]int{0, 0, 0, 1450, 0, 0, 0}, "[] true"},
		"blocked":      {[]int{1450, 0, 0, 0, 0}, "[0] true"},
		"small MTU":    {[]int{1320, 1320, 1320, 1320, 100}, "[1300] true"},
		"repaired":     {[]int{0, 0, 0, 0, 1450}, "[] true"},
	} {
		p := withPeers(1)
		for _, size := range x.rounds {
			p.round(upTo(size))
		}
		result := p.Result()
		var sizes []int
		for _, f := range result.Failures {
			sizes = append(sizes, f.Passes)
		}
		if got := fmt.Sprint(sizes, result.Probed); got != x.want {
			t.Errorf("%s: got %s, want %s", name, got, x.want)
		}
	}
}

func TestSampleIsBoundedAndReachesAllPeers(t *testing.T) {
	for _, x := range []struct{ passes, packets, peers int }{{1450, 8, 500}, {0, 40, 500}} {
		p, seen := withPeers(500), map[netip.Addr]bool{}
		for range 500 {
			p.round(func(packets []packet) map[netip.Addr]int {
				if len(packets) > x.packets {
					t.Fatalf("a round has %d packets", len(packets))
				}
				for _, sent := range packets {
					seen[sent.to] = true
				}
				return upTo(x.passes)(packets)
			})
		}
		if len(seen) != x.peers {
			t.Errorf("%d peers were tested, want %d", len(seen), x.peers)
		}
	}
}

// BenchmarkIdle reports the share of a core that the rounds of a node with 5,000 peers take. Over loopback, that
// includes the answers.
func BenchmarkIdle(b *testing.B) {
	if !machine.Privileged() {
		b.Skip("raw sockets need root")
	}
	socket, err := listen(netip.MustParseAddr("127.0.0.1"))
	if err != nil {
		b.Fatal(err)
	}
	defer socket.Close()
	used := func() time.Duration {
		var t unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t); err != nil {
			b.Fatal(err)
		}
		return time.Duration(t.Nano())
	}
	p, tick := withPeers(5000), time.Tick(100*time.Millisecond) // each round has to wake the process
	before := used()
	for b.Loop() {
		<-tick
		p.round(socket.exchange)
		if !p.Result().Probed {
			b.Fatal("a packet was not answered")
		}
	}
	b.ReportMetric(100*float64(used()-before)/float64(b.N)/float64(Period), "%core")
}
