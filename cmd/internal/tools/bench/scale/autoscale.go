package scale

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
)

// comparisonDelay is a little longer than the time after a write in which the masters compare their states, which is
// a write itself.
const comparisonDelay = 12 * time.Second

// steadyAutoscaling measures the leader of deployments with two pods each, first with a fixed number and then with
// a CPU target that the pods meet exactly. The minimum is one and the window is short, so a wrong decision in either
// direction is a write.
func steadyAutoscaling(ctx context.Context, t *trial) error {
	n, nodes := t.size(1000), t.size(100)
	// The request of a pod is 100m, so its usage is also the percentage.
	autoscale := fmt.Sprintf("autoscale {\nmax = 10\ncpu = \"%d%%\"\nwarm_up = \"5s\"\nscale_down_after = \"5s\"\n}", load.CPUUsage)
	return t.inCluster(ctx, shape{masters: 3, nodes: nodes, mode: load.Live}, func(c *cluster) error {
		apply := func(count string) error {
			var text strings.Builder
			for i := range n {
				app := fmt.Sprint("a", i)
				text.WriteString(hclBlock("deployment", app, count, pod(app, 1, "", "")))
			}
			if _, err := c.apply(ctx, "a", text.String()); err != nil {
				return err
			}
			if err := c.awaitQuiet(ctx); err != nil {
				return err
			}
			return lab.Sleep(ctx, comparisonDelay)
		}
		if err := apply("replicas = 2"); err != nil {
			return err
		}
		fixed, err := c.measureLeader(ctx, "fixed")
		if err != nil {
			return err
		}
		t.put(figure{work: "fixed: leader", unit: "% of a core"}, measured(fixed.percent))
		t.put(figure{work: "fixed: Raft writes"}, measured(fixed.writes))
		t.put(figure{"fixed: reports with a load", "", atMost(0)}, measured(fixed.loads))

		if err := apply(autoscale); err != nil {
			return err
		}
		if _, err := c.nodes.Await(ctx, func(n load.Counts) bool { return n.Loads >= 3*nodes }); err != nil {
			return err
		}
		scaled, err := c.measureLeader(ctx, "autoscaled")
		if err != nil {
			return err
		}
		t.put(figure{"autoscaled: leader", "% of a core", atMost(5)}, measured(scaled.percent))
		t.put(figure{"autoscaled: Raft writes", "", atMost(0)}, measured(scaled.writes))
		t.put(figure{work: "autoscaled: reports with a load"}, measured(scaled.loads))
		list, err := client.List[*object.Deployment](ctx, c.admin, object.KindDeployment, client.ListOptions{Namespace: object.DefaultNamespace})
		for _, d := range list {
			if s := d.Status.Scale; s == nil || s.Replicas != 2 || s.Problem != "" {
				return fmt.Errorf("%s is not at its target: %+v", d.Ref(), s)
			}
		}
		return err
	})
}

// leaderCost is what a cluster costs while no user changes it.
type leaderCost struct{ percent, writes, loads float64 }

func (c *cluster) measureLeader(ctx context.Context, label string) (leaderCost, error) {
	before, statusErr := c.admin.Status(ctx)
	sent, err := c.nodes.Counts()
	if err := errors.Join(statusErr, err); err != nil {
		return leaderCost{}, err
	}
	leader := slices.Index(c.names, before.Leader)
	if leader < 0 {
		return leaderCost{}, fmt.Errorf("the leader %q is not among the masters %v", before.Leader, c.names)
	}
	var cost lab.Cost
	err = c.profile(ctx, label, func() (err error) {
		cost, err = lab.Group{c.masters[leader]}.Measure(func() error { return lab.Sleep(ctx, c.trial.window(20*time.Second)) })
		return err
	})
	after, statusErr := c.admin.Status(ctx)
	counts, countsErr := c.nodes.Counts()
	if err := errors.Join(err, statusErr, countsErr); err != nil {
		return leaderCost{}, err
	}
	if after.Leader != before.Leader {
		return leaderCost{}, fmt.Errorf("the leader has changed from %s to %s", before.Leader, after.Leader)
	}
	return leaderCost{100 * cost.CPU.Seconds() / cost.Wall.Seconds(), float64(after.Index - before.Index), float64(counts.Loads - sent.Loads)}, nil
}
