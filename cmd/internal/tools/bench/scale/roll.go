package scale

import (
	"context"
	"errors"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
)

// rollBehindService measures what the nodes receive from the start of a rollout until the masters are quiet.
func rollBehindService(ctx context.Context, t *trial) error {
	pods := t.size(1000)
	return t.inCluster(ctx, shape{masters: 1, nodes: t.size(1000), mode: load.WithNetwork}, func(c *cluster) error {
		rollOut := func(ctx context.Context, text string) error {
			if _, err := c.apply(ctx, "a", text); err != nil {
				return err
			}
			return c.awaitQuiet(ctx)
		}
		// The service comes second, so that the preparation sends its endpoints only once.
		for _, text := range []string{deployment("a", pods, 1), deployment("a", pods, 1) + service("a")} {
			if err := rollOut(ctx, text); err != nil {
				return err
			}
		}
		before, err := c.nodes.Received()
		if err != nil {
			return err
		}
		s, err := c.measure(ctx, "", 75*time.Second, func(ctx context.Context) error {
			return rollOut(ctx, deployment("a", pods, 2)+service("a"))
		})
		after, readErr := c.nodes.Received()
		counts, countsErr := c.nodes.Counts()
		if err := errors.Join(err, readErr, countsErr); err != nil {
			return err
		}
		t.put(figure{"sent to the nodes", "MB", atMost(200)}, s.value(float64(after-before)/1e6))
		t.put(figure{"removals acknowledged in time", "pods", atLeast(float64(pods))}, s.value(float64(counts.InTime)))
		t.put(figure{"removals acknowledged too late", "pods", atMost(0)}, s.value(float64(counts.Late)))
		t.put(figure{work: "master's processor time", unit: "s"}, s.value(s.CPU.Seconds()))
		t.put(figure{work: "time", unit: "s"}, s.value(s.Wall.Seconds()))
		return nil
	})
}
