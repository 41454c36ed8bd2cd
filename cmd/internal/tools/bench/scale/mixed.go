package scale

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
)

const (
	lostZone = "c"
	// mixedLimit bounds each measurement in the mixed cluster.
	mixedLimit = 4 * time.Minute
)

// mixedCluster has a team for each node. The nodes are so full that the front ends of a lost zone have to preempt.
func mixedCluster(ctx context.Context, t *trial) error {
	perZone := max(t.size(100), frontPods)
	teams := 3 * perZone
	return t.inCluster(ctx, shape{masters: 1, mode: load.WithNetwork}, func(c *cluster) (err error) {
		zones := map[string]load.Fleet{}
		for _, zone := range []string{"a", "b", lostZone} {
			zones[zone], err = c.addNodes(ctx, load.Nodes{Mode: load.WithNetwork, Count: perZone, Zone: zone, CPU: nodeCPU, Delay: time.Second})
			if err != nil {
				return err
			}
		}
		if err := c.deployTeams(ctx, teams); err != nil {
			return err
		}
		if err := c.planPreemption(ctx, perZone); err != nil {
			return err
		}
		if err := c.planLoss(ctx); err != nil {
			return err
		}
		zones[lostZone].Kill()
		return c.recoverFromLoss(ctx, teams*frontPods)
	})
}

// deployTeams applies the platform's stack and those of the teams, and returns when all pods are ready.
func (c *cluster) deployTeams(ctx context.Context, teams int) error {
	apply := func(name, text string, flags ...string) error {
		if err := c.writeTenant(name, text); err != nil {
			return err
		}
		_, err := c.berth(ctx, append([]string{"-C", name, "apply", "--auto-approve"}, flags...)...)
		return err
	}
	deploy := func() error {
		if err := apply("platform", platformStack()); err != nil {
			return err
		}
		for i := range teams {
			name := fmt.Sprint("team", i)
			if err := apply(name, teamStack(name), "--detach"); err != nil {
				return err
			}
		}
		if _, err := c.nodes.Await(ctx, func(n load.Counts) bool { return n.Ready >= teams*teamPods+c.size }); err != nil {
			return err
		}
		return c.awaitQuiet(ctx)
	}
	var cost lab.Cost
	err := c.profile(ctx, "apply", func() (err error) {
		cost, err = c.masters.Measure(deploy)
		return err
	})
	if err == nil {
		c.trial.put(figure{work: "apply of each stack in turn: master's time", unit: "s"}, measured(cost.CPU.Seconds()))
	}
	return err
}

// planPreemption measures the plan of pods that are too large for the free capacity of the nodes.
func (c *cluster) planPreemption(ctx context.Context, pods int) error {
	text := hclBlock("deployment", "large", fmt.Sprint("replicas = ", pods), sizedPod("large", 1, "2", readinessProbe, preempts))
	if err := c.writeTenant("large", text); err != nil {
		return err
	}
	before, err := c.masters.ResetPeak()
	if err != nil {
		return err
	}
	s, err := c.measure(ctx, "preempt", mixedLimit, func(ctx context.Context) error {
		r, err := c.berth(ctx, "-C", "large", "plan")
		if err == nil && !strings.Contains(r.Output, "will be preempted") {
			return fmt.Errorf("the plan preempts no pod:\n%s", r.Output)
		}
		return err
	})
	if err != nil {
		return err
	}
	c.trial.put(figure{work: "master's memory afterwards", unit: "MB"}, measured(before))
	c.trial.put(figure{"plan that preempts: extra memory", "MB", ofRelease(1.0 / 12)}, s.value(s.Peak-before))
	c.trial.put(figure{work: "plan that preempts: master's time", unit: "ms"}, s.total(s.CPU))
	return nil
}

// planLoss measures the forecast of the loss of a zone.
func (c *cluster) planLoss(ctx context.Context) error {
	const podsDoNotFit = 6 // the exit code
	s, err := c.measure(ctx, "plan-loss", mixedLimit, func(ctx context.Context) error {
		_, err := c.berth(ctx, "plan", "node-loss", "zone="+lostZone)
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == podsDoNotFit {
			return nil
		}
		return cmp.Or(err, errors.New("the plan claims that all pods fit into two zones"))
	})
	if err == nil {
		c.trial.put(figure{"plan of a zone's loss: master's time", "ms", ofRelease(1.0 / 15)}, s.total(s.CPU))
	}
	return err
}

// recoverFromLoss measures from the moment at which the master marks the first node as lost, until this many
// pods of front ends are ready in the other zones.
func (c *cluster) recoverFromLoss(ctx context.Context, pods int) error {
	survives := map[string]bool{}
	err := lab.Until(ctx, 100*time.Millisecond, func() (noticed bool, err error) {
		nodes, err := client.List[*object.Node](ctx, c.admin, object.KindNode, client.ListOptions{})
		for _, n := range nodes {
			survives[n.Name] = n.Labels["zone"] != lostZone
			noticed = noticed || n.Status.Condition == object.NodeLost
		}
		return noticed, err
	})
	if err != nil {
		return err
	}
	s, err := c.measure(ctx, "loss", mixedLimit, func(ctx context.Context) error {
		// A watch sees the exact moment, and costs the master less than repeated lists.
		ready, done := map[object.Ref]bool{}, errors.New("all pods are ready")
		o := client.WatchOptions{Kinds: []object.Kind{object.KindPod}, Labels: map[string]string{"app": "front"}, Rows: true}
		err := c.admin.Watch(ctx, o, func(e object.WatchEvent) error {
			if delete(ready, e.Ref); e.Op == object.WatchReset {
				clear(ready)
			}
			if p, ok := e.Object.Object.(*object.Pod); ok && p.Status.Ready && survives[p.Spec.Node] {
				if ready[e.Ref] = true; len(ready) >= pods {
					return done
				}
			}
			return nil
		})
		if errors.Is(err, done) {
			return nil
		}
		return err
	})
	if err == nil {
		c.trial.put(figure{"zone lost, until the urgent pods are ready", "ms", ofRelease(1.0 / 6)}, s.total(s.Wall))
	}
	return err
}
