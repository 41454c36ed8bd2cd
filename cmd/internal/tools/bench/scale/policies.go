package scale

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
)

// joinBesidePolicies measures what the other nodes receive when a node joins that every network policy admits.
func joinBesidePolicies(ctx context.Context, t *trial) error {
	n := t.size(300)
	return t.inCluster(ctx, shape{masters: 1, nodes: n, mode: load.WithNetwork}, func(c *cluster) error {
		var text strings.Builder
		for i := range n {
			text.WriteString(networkPolicy(fmt.Sprint("a", i), "nodes = true"))
		}
		if _, err := c.apply(ctx, "a", text.String()); err != nil {
			return err
		}
		if err := c.awaitQuiet(ctx); err != nil {
			return err
		}
		others := c.nodes
		before, err := others.Received()
		if err != nil {
			return err
		}
		s, err := c.measure(ctx, "", time.Minute, func(ctx context.Context) error {
			if _, err := c.addNodes(ctx, load.Nodes{Mode: load.Live, Count: 1}); err != nil {
				return err
			}
			return c.awaitQuiet(ctx)
		})
		after, readErr := others.Received()
		if err := errors.Join(err, readErr); err != nil {
			return err
		}
		t.put(figure{"sent to the other nodes", "MB", ofRelease(1.0 / 145)}, s.value(float64(after-before)/1e6))
		t.put(figure{work: "master's processor time", unit: "ms"}, s.total(s.CPU))
		return nil
	})
}
