package fitness

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/timing"
)

const (
	// ObservePeriod is how often Observe must be called. A much longer pause means that the process was frozen.
	ObservePeriod = timing.Heartbeat
	// askPeriod limits how often health checks make a node ask its peers.
	askPeriod = 500 * time.Millisecond
	// reportLife is how long the report of a peer counts, and how long it may take.
	reportLife = timing.Heartbeat
	// A health check waits for the peers for shortWait. After a pause in the checks, the link or the machine may just
	// have come back, so they wait for longWait, which covers one lost packet.
	shortWait = 200 * time.Millisecond
	longWait  = timing.SecondTry
)

// Checker answers health checks. It asks peers only while checks arrive and the node has a handicap. Its methods can
// be called concurrently.
type Checker struct {
	Facts func() Facts // must not block
	Ask   func(ctx context.Context, node string) (Report, error)
	Log   *slog.Logger

	mu       sync.Mutex
	state    state
	peers    map[string]comparison
	checked  time.Time
	asked    time.Time
	answered chan struct{} // closed when the requests of that time have ended
	waitTill time.Time
	failing  bool
}

// Observe records the current facts, and returns the node's report without Serves.
func (c *Checker) Observe() Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.observe(c.Facts(), time.Now())
	return c.state.report()
}

// Healthy reports whether load balancers should use the node.
func (c *Checker) Healthy(ctx context.Context) bool {
	if answered, wait := c.inquire(ctx); wait > 0 {
		select {
		case <-answered:
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	why, changed := c.decide()
	if changed && why != "" {
		c.Log.Warn("the node fails the health check of the ingress", "reason", why)
	} else if changed {
		c.Log.Info("the node passes the health check of the ingress again")
	}
	return why == ""
}

// inquire asks the peers if that is due, and returns how long a check waits for them.
func (c *Checker) inquire(ctx context.Context) (answered <-chan struct{}, wait time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	lastCheck := c.checked
	c.checked = now
	c.state.observe(c.Facts(), now)
	if !c.state.handicapped() {
		return nil, 0
	}
	if now.Sub(lastCheck) > reportLife {
		c.waitTill = now.Add(longWait)
	}
	if now.Sub(c.asked) >= askPeriod {
		c.asked, c.answered = now, make(chan struct{})
		go c.askPeers(context.WithoutCancel(ctx), c.state, c.answered)
	}
	return c.answered, max(shortWait, c.waitTill.Sub(now))
}

func (c *Checker) askPeers(ctx context.Context, s state, done chan<- struct{}) {
	defer close(done)
	ctx, cancel := context.WithTimeout(ctx, reportLife)
	defer cancel()
	var wg sync.WaitGroup
	for _, name := range s.Peers {
		wg.Go(func() {
			report, err := c.Ask(ctx, name)
			if err != nil {
				c.Log.Debug("cannot compare this node with another ingress node", "peer", name, "error", err)
				return
			}
			c.record(name, comparison{own: s.report(), peer: report, asked: s.now})
		})
	}
	wg.Wait()
}

func (c *Checker) record(name string, x comparison) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.peers == nil {
		c.peers = map[string]comparison{}
	}
	if x.asked.After(c.peers[name].asked) {
		c.peers[name] = x
	}
}

// decide returns why the node is unfit, or "", and whether the last check had the opposite result.
func (c *Checker) decide() (why string, changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.observe(c.Facts(), time.Now())
	maps.DeleteFunc(c.peers, func(_ string, x comparison) bool { return time.Since(x.asked) > reportLife })
	why = c.state.unfit(c.peers)
	failing := why != ""
	if failing && c.state.cutOff() && !c.state.Starting {
		c.state.holdDown()
	}
	changed = failing != c.failing
	c.failing = failing
	return why, changed
}
