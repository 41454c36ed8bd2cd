package scale

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
)

// roundTrips counts how often a command waits for the master, including the handshakes of TCP and TLS. It divides
// the time that a slow link adds by the link's round-trip time.
func roundTrips(ctx context.Context, t *trial) error {
	roundTrip := t.limit(200 * time.Millisecond)
	return t.inCluster(ctx, shape{masters: 1, nodes: 6, mode: load.Live}, func(c *cluster) error {
		if err := c.writeTenant("team", teamStack("team")); err != nil {
			return err
		}
		if _, err := c.berth(ctx, "-C", "team", "apply", "--auto-approve"); err != nil {
			return err
		}
		near := c.config.Addrs[0]
		far, err := c.SlowLink(near, roundTrip)
		if err != nil {
			return err
		}
		for _, command := range []string{"describe", "why"} {
			took := map[string]time.Duration{near: math.MaxInt64, far: math.MaxInt64}
			for _, address := range slices.Repeat([]string{near, far}, 3) {
				c.Setenv("BERTH_ADDR", address)
				r, err := c.berth(ctx, command, "deployment/front", "-n", "team")
				if err != nil {
					return err
				}
				took[address] = min(took[address], r.Wall)
			}
			t.put(figure{command, "round trips", atMost(4)}, measured(math.Round(float64(took[far]-took[near])/float64(roundTrip))))
		}
		return nil
	})
}
