package scale

import (
	"context"
	"fmt"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/table"
)

// planLimit bounds one plan. It is long enough to show that a forecast grows by more than its goal.
const planLimit = 25 * time.Second

// oneByOne is a workload whose pods are replaced one at a time.
type oneByOne struct {
	pods    int  // at the smaller size
	perNode bool // it needs a node for each pod; other workloads get 100 nodes
	text    func(pods, version int) string
}

var (
	deploymentRoll = oneByOne{pods: 100, text: func(pods, version int) string {
		return deployment("a", pods, version, "update { surge = 1 }") + service("a")
	}}
	daemonSetRoll = oneByOne{pods: 500, perNode: true, text: func(_, version int) string {
		return hclBlock("daemon_set", "a", "update { unavailable = 1 }", pod("a", version, "", ""))
	}}
	statefulSetRoll = oneByOne{pods: 100, text: func(pods, version int) string {
		return hclBlock("stateful_set", "a", fmt.Sprint("replicas = ", pods), `start = "together"`,
			pod("a", version, `mount "d" { path = "/d" }`, `volume "d" { size = "1Gi" }`))
	}}
)

// forecast measures the plan of a new image at two sizes. The nodes are silent by then, so that their
// heartbeats do not count.
func (w oneByOne) forecast(ctx context.Context, t *trial) error {
	sizes := [2]int{t.size(w.pods), 10 * t.size(w.pods)}
	var cpu [2]table.Value
	for i, pods := range sizes {
		s := shape{masters: 1, nodes: t.size(100)}
		if w.perNode {
			s.nodes = pods
		}
		err := t.inCluster(ctx, s, func(c *cluster) (err error) {
			if err := c.submit(ctx, "a", w.text(pods, 1)); err != nil {
				return err
			}
			if err := c.makeReady(ctx, pods); err != nil {
				return err
			}
			if err := c.writeStack("a", w.text(pods, 2)); err != nil {
				return err
			}
			cpu[i], err = c.mastersTime(ctx, fmt.Sprint(pods), planLimit, "-C", "a", "plan")
			return err
		})
		if err != nil {
			return err
		}
	}
	t.putGrowth("master's time", "pods", sizes, cpu, 15)
	return nil
}

// serialJob measures the plan of a new job at two sizes.
func serialJob(ctx context.Context, t *trial) error {
	sizes := [2]int{t.size(400), 5 * t.size(400)}
	return t.inCluster(ctx, shape{masters: 1, nodes: t.size(50)}, func(c *cluster) (err error) {
		var cpu [2]table.Value
		for i, pods := range sizes {
			if err := c.writeStack("a", hclBlock("job", "a", fmt.Sprint("replicas = ", pods), "parallel = 1", pod("a", 1, "", ""))); err != nil {
				return err
			}
			if cpu[i], err = c.mastersTime(ctx, fmt.Sprint(pods), planLimit, "-C", "a", "plan"); err != nil {
				return err
			}
		}
		t.putGrowth("master's time", "pods", sizes, cpu, 7)
		return nil
	})
}

// smallRequests measures the plan of a new stack with two pods, and the description of such a deployment.
func smallRequests(ctx context.Context, t *trial) error {
	sizes := [2]int{t.size(1000), t.size(100_000)}
	var plan, describe [2]table.Value
	for i, pods := range sizes {
		err := t.inCluster(ctx, shape{masters: 1, nodes: pods/200 + 10}, func(c *cluster) (err error) {
			if err := c.fill(ctx, pods); err != nil {
				return err
			}
			if err := c.writeStack("new", smallStack("new", 1)); err != nil {
				return err
			}
			if plan[i], err = c.mastersTime(ctx, fmt.Sprint("plan-", pods), planLimit, "-C", "new", "plan"); err != nil {
				return err
			}
			describe[i], err = c.mastersTime(ctx, fmt.Sprint("describe-", pods), planLimit, "describe", "deployment/small")
			return err
		})
		if err != nil {
			return err
		}
	}
	t.putGrowth("master's time to plan", "pods", sizes, plan, 3)
	t.putGrowth("master's time to describe", "pods", sizes, describe, 3)
	return nil
}

// fill creates the stack small, and a number of other ready pods in deployments of 100.
func (c *cluster) fill(ctx context.Context, pods int) error {
	if err := c.submit(ctx, "small", smallStack("small", 1)); err != nil {
		return err
	}
	perStack := c.trial.size(25_000)
	for first := 0; first < pods; first += perStack {
		name := fmt.Sprint("crowd", first)
		if err := c.submit(ctx, name, crowd(name, min(perStack, pods-first), 100)); err != nil {
			return err
		}
	}
	return c.makeReady(ctx, pods+2)
}
