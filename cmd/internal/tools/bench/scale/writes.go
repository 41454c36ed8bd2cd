package scale

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
	"github.com/berthdev/berth/cmd/internal/tools/bench/peer"
	"github.com/berthdev/berth/cmd/internal/tools/bench/table"
)

// writeRounds is how often the clients write for a while. The median counts.
const writeRounds = 3

// writers connects clients that are spread over the masters.
func (c *cluster) writers(ctx context.Context, n int) (load.Writers, error) {
	return load.Connect(ctx, n, func(i int) (load.Put, error) {
		return load.ConfigMapWriter(c.config.Addrs[i%len(c.config.Addrs)], c.config.TLS, fmt.Sprint("c", i)), nil
	})
}

// writeCosts has the rate and the servers' processor time per write, of each round.
type writeCosts struct{ rates, milliseconds []float64 }

func (w *writeCosts) addRound(ctx context.Context, servers lab.Group, clients load.Writers, d time.Duration) error {
	var writes int
	cost, err := servers.Measure(func() (err error) {
		writes, err = clients.Write(ctx, d)
		return err
	})
	if err == nil {
		w.rates = append(w.rates, float64(writes)/cost.Wall.Seconds())
		w.milliseconds = append(w.milliseconds, milliseconds(cost.CPU)/float64(writes))
	}
	return err
}

// writeBesideNodes measures writes that concern no node. A round is as long as the interval of heartbeats,
// whose cost is included.
func writeBesideNodes(ctx context.Context, t *trial) error {
	sizes := [2]int{t.size(10), t.size(1000)}
	var cpu [2]table.Value
	for i, nodes := range sizes {
		var costs writeCosts
		err := t.inCluster(ctx, shape{masters: 1, nodes: nodes, mode: load.Live}, func(c *cluster) error {
			clients, err := c.writers(ctx, 1)
			if err != nil {
				return err
			}
			return c.profile(ctx, fmt.Sprint(nodes), func() (err error) {
				for round := 0; round < writeRounds && err == nil; round++ {
					err = costs.addRound(ctx, c.masters, clients, t.window(5*time.Second))
				}
				return err
			})
		})
		if err != nil {
			return err
		}
		cpu[i] = measured(median(costs.milliseconds))
	}
	t.putGrowth("master's time per write", "nodes", sizes, cpu, 1.5)
	return nil
}

func spreadWrites(ctx context.Context, t *trial) error {
	for _, clients := range slices.Compact([]int{1, t.size(100), t.size(1000)}) {
		err := t.inCluster(ctx, shape{masters: 3}, func(c *cluster) error { return c.writeBesideEtcd(ctx, clients) })
		if err != nil {
			return err
		}
	}
	return nil
}

// writeBesideEtcd lets the clients of the masters and those of etcd take turns, so that both see the same
// machine.
func (c *cluster) writeBesideEtcd(ctx context.Context, clients int) error {
	ctx, cancel := context.WithCancel(ctx) // it closes the clients of etcd
	defer cancel()
	t, round := c.trial, c.trial.window(2*time.Second)
	who, goal := table.Count(clients)+" clients", &table.Goal{Limit: 1, Higher: true, Of: table.OfPeer}
	if clients == 1 {
		who, goal = "one client", nil
	}
	rate := figure{"rate, " + who, "writes/s", goal}
	cpu := figure{work: "masters' time per write, " + who, unit: "ms"}
	ours, err := c.writers(ctx, clients)
	if err != nil {
		return err
	}
	var etcd *peer.Etcd
	var theirs load.Writers
	if t.measuresPeer("etcd", rate) {
		if etcd, err = peer.StartEtcd(ctx, c.Bed); err != nil {
			return err
		}
		if theirs, err = load.Connect(ctx, clients, func(i int) (load.Put, error) { return etcd.Writer(ctx, i) }); err != nil {
			return fmt.Errorf("etcd: %w", err)
		}
	}
	var ourCosts, theirCosts writeCosts
	err = c.profile(ctx, fmt.Sprint(clients), func() (err error) {
		for i := 0; i < writeRounds && err == nil; i++ {
			if err = ourCosts.addRound(ctx, c.masters, ours, round); err == nil && etcd != nil {
				err = theirCosts.addRound(ctx, etcd.Members, theirs, round)
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	t.put(rate, measured(median(ourCosts.rates)))
	t.put(cpu, measured(median(ourCosts.milliseconds)))
	if etcd != nil {
		t.putPeer("etcd", rate, measured(median(theirCosts.rates)))
		t.putPeer("etcd", cpu, measured(median(theirCosts.milliseconds)))
	}
	return nil
}

// manyApplies rolls two pods again and again.
func manyApplies(ctx context.Context, t *trial) error {
	return t.inCluster(ctx, shape{masters: 1, nodes: 20, mode: load.Live}, func(c *cluster) error {
		applies := 0
		s, err := c.measure(ctx, "", 6*time.Minute, func(ctx context.Context) error {
			for ; applies < t.size(2000); applies++ {
				if _, err := c.apply(ctx, "small", smallStack("small", applies)); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		t.put(figure{"peak memory of the master", "MB", atMost(120)}, s.value(s.Peak))
		t.put(figure{work: "master's time per apply", unit: "ms"}, table.Ratio(s.value(milliseconds(s.CPU)), measured(float64(applies))))
		if !s.finished {
			t.put(figure{work: "applies that were done at the limit"}, measured(float64(applies)))
		}
		return nil
	})
}
