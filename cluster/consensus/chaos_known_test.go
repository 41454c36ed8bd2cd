package consensus

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// found names the seeds that have found a fault. TestChaos always runs them.
var found = map[uint64]string{
	15: "a restarted master says too early that it has caught up",
	16: "a restored snapshot of more than a megabyte sets a format that no release knows",
	20: "a follower that refused one batch gets no entries any more",
}

// TestChaosFinds takes the cure of a known fault out and runs seeds with faults that aim
// at it until one is found. With the cure, none of these seeds may find anything.
//
//tier:long
func TestChaosFinds(t *testing.T) {
	if testing.Short() {
		t.Skip("searches many seeds")
	}
	seconds := func(r *rand.Rand, from, to float64) time.Duration {
		return time.Duration((from + (to-from)*r.Float64()) * float64(time.Second))
	}
	for _, c := range []struct {
		name    string
		without asReleased
		faults  func(r *rand.Rand) []fault
	}{
		{"masters-diverge", asReleased{fastHeartbeats: true}, func(r *rand.Rand) (out []fault) {
			for at := seconds(r, 0.2, 0.5); len(out) < 4; at += seconds(r, 3, 4) {
				out = append(out, fault{at: at, kind: faultPause, hold: seconds(r, 1.5, 2.4), skew: seconds(r, 0.001, 0.02)})
			}
			return out
		}},
		{"empty-log-votes", asReleased{emptyLogs: true}, func(r *rand.Rand) []fault {
			on := r.IntN(3)
			return []fault{{at: seconds(r, 0.3, 0.6), kind: faultPowerCut, on: on, other: (on + 1 + r.IntN(2)) % 3, hold: 2 * time.Second, empty: true}}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(25) {
				faults := c.faults(rand.New(rand.NewPCG(seed, 1)))
				again := fmt.Sprintf("go test -run 'TestChaosFinds/%s' ./cluster/consensus", c.name)
				runChaos(t, seed, faults, asReleased{}).Report(t, fmt.Sprintf("seed %d, with the cure", seed), again)
				if r := runChaos(t, seed, faults, c.without); len(r.Violations()) > 0 {
					t.Logf("seed %d finds it: %s", seed, r.Violations()[0])
					return
				}
			}
			t.Error("no seed found the fault")
		})
	}
}
