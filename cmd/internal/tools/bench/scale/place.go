package scale

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
	"github.com/berthdev/berth/cmd/internal/tools/bench/peer"
	"github.com/berthdev/berth/cmd/internal/tools/bench/table"
)

const (
	placedPods   = 10_000
	joinLimit    = 75 * time.Second
	placeLimit   = 45 * time.Second
	nomadLimit   = 90 * time.Second
	millionLimit = 45 * time.Minute
)

// placement is the cost of placing pods. On live nodes, a pod counts when it has been reported as ready.
type placement struct {
	sample
	joined, pods, leaderChanges int
}

// placementGoals has the goals of a row; nil means none.
type placementGoals struct{ rate, memory, leaderChanges *table.Goal }

func (p placement) rate() table.Value {
	if p.pods == 0 {
		return p.value(0)
	}
	return p.value(float64(p.pods) / p.Wall.Seconds())
}

// record passes the figures that Berth and its peers have in common to put.
func (p placement) record(g placementGoals, put func(figure, table.Value)) {
	put(figure{"rate", "pods/s", g.rate}, p.rate())
	put(figure{"masters' processor time per pod", "ms", nil}, table.Ratio(p.value(milliseconds(p.CPU)), measured(float64(p.pods))))
	put(figure{"peak memory of the largest master", "MB", g.memory}, p.value(p.Peak))
}

func (t *trial) putPlacement(p placement, g placementGoals) {
	p.record(g, t.put)
	t.put(figure{"leader changes", "", g.leaderChanges}, p.value(float64(p.leaderChanges)))
	if !p.finished {
		t.put(figure{work: "nodes that had joined at the limit"}, measured(float64(p.joined)))
		t.put(figure{work: "pods that were done at the limit"}, measured(float64(p.pods)))
	}
}

// placeBy starts three masters and the nodes, and measures work, which returns how many pods it has placed.
// If the nodes do not join within their limit, the placement is unfinished.
func (t *trial) placeBy(ctx context.Context, nodes int, mode load.Mode, limit time.Duration, work func(context.Context, *cluster) (int, error)) (p placement, err error) {
	s := shape{masters: 3, nodes: t.size(nodes), mode: mode}
	err = t.inBed(func(c *cluster) (err error) {
		if err := c.startMasters(ctx, s); err != nil {
			return err
		}
		p.sample, err = t.sample(ctx, c.masters, joinLimit, func(ctx context.Context) error { return c.startNodes(ctx, s) })
		if p.finished {
			if err := c.awaitQuietBriefly(ctx); err != nil {
				return err
			}
			p.sample, err = c.measure(ctx, fmt.Sprint(s.nodes), limit, func(ctx context.Context) (err error) {
				p.pods, err = work(ctx, c)
				return err
			})
		}
		counts, countsErr := c.nodes.Counts()
		changes, logErr := c.leaderChanges()
		p.joined, p.leaderChanges = counts.Joined, changes
		return errors.Join(c.mastersErr(), err, countsErr, logErr)
	})
	return p, err
}

// place measures one deployment, from the start of its apply.
func (t *trial) place(ctx context.Context, nodes int, mode load.Mode) (placement, error) {
	pods := t.size(placedPods)
	return t.placeBy(ctx, nodes, mode, placeLimit, func(ctx context.Context, c *cluster) (int, error) {
		// An apply fails if the masters have no leader for long. Repeating it changes nothing twice.
		err := lab.Until(ctx, time.Second, func() (bool, error) {
			err := c.submit(ctx, "a", deployment("a", pods, 1))
			if changes, _ := c.leaderChanges(); err != nil && changes > 0 {
				return false, nil
			}
			return true, err
		})
		if err != nil {
			return 0, err
		}
		if mode == load.RegisterOnly {
			return awaitCount(ctx, pods, c.placed)
		}
		n, err := c.nodes.Await(ctx, func(n load.Counts) bool { return n.Ready >= pods })
		return n.Ready, err
	})
}

// basePlacement returns the placement on 1,000 live nodes, which is measured once in each round.
func (t *trial) basePlacement(ctx context.Context) (p placement, err error) {
	p, known := t.placements[trialID{t.berth, t.round}]
	if !known {
		if p, err = t.place(ctx, 1000, load.Live); err == nil {
			t.placements[trialID{t.berth, t.round}] = p
		}
	}
	return p, err
}

func placeOnLiveNodes(ctx context.Context, t *trial) error {
	p, err := t.basePlacement(ctx)
	if err == nil {
		t.putPlacement(p, placementGoals{memory: atMost(300)})
	}
	return err
}

func placeOnManyLiveNodes(ctx context.Context, t *trial) error {
	base, err := t.basePlacement(ctx)
	if err != nil {
		return err
	}
	p, err := t.place(ctx, 5000, load.Live)
	if err == nil {
		t.put(figure{"rate against that on 1,000 nodes", "×", atLeast(0.5)}, table.Ratio(p.rate(), base.rate()))
		t.putPlacement(p, placementGoals{memory: atMost(600), leaderChanges: atMost(0)})
	}
	return err
}

func placeWithNetwork(ctx context.Context, t *trial) error {
	p, err := t.place(ctx, 1000, load.WithNetwork)
	if err == nil {
		t.putPlacement(p, placementGoals{})
	}
	return err
}

func placeOnRegistered(nodes int) func(context.Context, *trial) error {
	return func(ctx context.Context, t *trial) error {
		p, err := t.place(ctx, nodes, load.RegisterOnly)
		if err != nil {
			return err
		}
		t.putPlacement(p, placementGoals{})
		if !t.measuresPeer("nomad", figure{work: "rate"}) {
			return nil
		}
		if p, err = t.placeWithNomad(ctx, t.size(nodes), t.size(placedPods)); err != nil {
			return fmt.Errorf("nomad: %w", err)
		}
		p.record(placementGoals{}, func(f figure, v table.Value) { t.putPeer("nomad", f, v) })
		return nil
	}
}

func (t *trial) placeWithNomad(ctx context.Context, nodes, pods int) (p placement, err error) {
	err = t.inBed(func(c *cluster) error {
		nomad, err := peer.StartNomad(ctx, c.Bed)
		if err != nil {
			return err
		}
		if err := nomad.Register(ctx, nodes); err != nil {
			return err
		}
		p.sample, err = t.sample(ctx, nomad.Servers, nomadLimit, func(ctx context.Context) (err error) {
			if err = nomad.Submit(ctx, pods); err == nil {
				p.pods, err = awaitCount(ctx, pods, nomad.Placed)
			}
			return err
		})
		return err
	})
	return p, err
}

// million applies one stack after the other, each when the pods of the previous one have their nodes. It also
// records the figures if an error or a lack of memory has stopped it.
func million(ctx context.Context, t *trial) error {
	const stacks = 20
	perStack := t.size(1_000_000 / stacks)
	p, err := t.placeBy(ctx, 5000, load.RegisterOnly, millionLimit, func(ctx context.Context, c *cluster) (placed int, err error) {
		began := time.Now()
		for i := 1; i <= stacks; i++ {
			name := fmt.Sprint("s", i)
			if err := c.submit(ctx, name, crowd(name, perStack, 1000)); err != nil {
				return placed, err
			}
			n, err := awaitCount(ctx, i*perStack, c.placed)
			if placed = max(placed, n); err != nil {
				return placed, err
			}
			now, err := c.masters.Measure(func() error { return nil })
			if err != nil {
				return placed, err
			}
			fmt.Fprintf(os.Stderr, "million: %s pods after %.0f s, %.0f MB\n", table.Count(placed), time.Since(began).Seconds(), now.Peak)
		}
		return placed, nil
	})
	t.put(figure{work: "time", unit: "s"}, p.value(p.Wall.Seconds()))
	t.putPlacement(p, placementGoals{})
	return err
}
