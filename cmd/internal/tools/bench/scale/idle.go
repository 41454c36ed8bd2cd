package scale

import (
	"context"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
)

var (
	idleMasters = figure{"all masters", "% of a core", ofRelease(1.5)}
	idleNodes   = figure{"all nodes", "% of a core", ofRelease(1.5)}
	idleTotal   = figure{"masters and nodes", "% of a core", ofRelease(1.5)}
)

func idleWithRealNodes(ctx context.Context, t *trial) error {
	return t.inDevCluster(ctx, 3, []figure{idleMasters, idleNodes, idleTotal}, func(c *cluster, agents lab.Group) error {
		return c.measureIdle(ctx, agents)
	})
}

// idleWithSimulatedNodes gives each version nodes with its own client, which decides how often they contact the masters.
func idleWithSimulatedNodes(ctx context.Context, t *trial) error {
	nodes := load.Nodes{Mode: load.LikeAgents, Count: t.size(1000)}
	if t.isRelease {
		nodes.Program = t.NewestNodes
	}
	return t.inCluster(ctx, shape{masters: 3, mode: nodes.Mode}, func(c *cluster) error {
		if _, err := c.addNodes(ctx, nodes); err != nil {
			return err
		}
		if err := c.awaitQuiet(ctx); err != nil {
			return err
		}
		return c.measureIdle(ctx, c.nodes.Processes())
	})
}

// measureIdle measures one long period, so that it includes the work that is done only now and then.
func (c *cluster) measureIdle(ctx context.Context, nodes lab.Group) error {
	t := c.trial
	if err := lab.Sleep(ctx, t.window(10*time.Second)); err != nil { // the processes have just started
		return err
	}
	var ofNodes lab.Cost
	ofMasters, err := c.measure(ctx, "", trialLimit, func(ctx context.Context) (err error) {
		ofNodes, err = nodes.Measure(func() error { return lab.Sleep(ctx, t.window(time.Minute)) })
		return err
	})
	if err != nil {
		return err
	}
	percent := func(cost lab.Cost) float64 { return 100 * cost.CPU.Seconds() / cost.Wall.Seconds() }
	t.put(idleMasters, measured(percent(ofMasters.Cost)))
	t.put(idleNodes, measured(percent(ofNodes)))
	t.put(idleTotal, measured(percent(ofMasters.Cost)+percent(ofNodes)))
	return nil
}
