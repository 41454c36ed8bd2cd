package clustertest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/history"
	"github.com/berthdev/berth/cluster/clustertest/seeds"
)

// TestChaos runs masters with their API, over mutual TLS, under faults that a seed
// determines, while clients write, read, plan, apply and watch. The chaos tests of
// cluster/consensus run far more seeds with more faults; this one is for what lies above.
// CHAOS names the seeds (1-100, or one).
func TestChaos(t *testing.T) {
	if testing.Short() {
		t.Skip("runs masters under load for seconds")
	}
	first, last := seeds.Span(1, 3)
	for _, seed := range history.Seeds(t, first, last) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			c := Start(t, Options{Disk: true, SnapshotEntries: 200, ElectionTimeout: 300 * time.Millisecond})
			l := startLoad(seed, c.NewClient)
			r := rand.New(rand.NewPCG(seed, 2))
			for range 4 {
				time.Sleep(time.Duration(200+r.IntN(800)) * time.Millisecond)
				c.fault(l, r)
			}
			l.check()
			c.SameEverywhere()
			l.Report(t, fmt.Sprintf("seed %d", seed), fmt.Sprintf("CHAOS=%d go test -run 'TestChaos$' ./cluster/clustertest", seed))
		})
	}
}

// fault carries out one fault and returns when it is over.
func (c *Cluster) fault(l *load, r *rand.Rand) {
	name, hold := c.LeaderNow(), time.Duration(300+r.IntN(1500))*time.Millisecond
	if name == "" || r.IntN(3) == 0 {
		name = c.members[r.IntN(len(c.members))].Name
	}
	clock := time.Duration(r.IntN(7200)-3600) * time.Second
	kind := []string{"cut", "kill", "stop", "clock"}[r.IntN(4)]
	l.Note("%s of %s for %v", kind, name, hold)
	switch kind {
	case "cut":
		c.Partition(slices.DeleteFunc(c.Masters(), func(m string) bool { return m == name }), []string{name})
		time.Sleep(hold)
		c.Heal()
	case "kill":
		c.Kill(name)
		time.Sleep(hold)
		c.Restart(name)
	case "stop":
		c.Stop(name)
		time.Sleep(hold)
		c.Restart(name)
	case "clock":
		c.SetClock(name, clock)
		l.Note("the clock of %s is off by %v", name, clock)
		time.Sleep(hold)
		c.SetClock(name, 0)
	}
}
