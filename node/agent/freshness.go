package agent

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/timing"
)

const (
	// lagPeriod is how often a node that lags checks whether it has caught up.
	lagPeriod = 500 * time.Millisecond
	// absence is a time between two answers of the masters that the loss of one master does not explain.
	absence = 3 * timing.MasterSilence
)

// freshness compares the applied view of the network with the index that the leader demands in its answers. An open
// watch does not prove that the view is current, because its master or its connection may be stuck.
type freshness struct {
	news chan struct{} // has an element if the node has begun to lag, or has returned

	mu       sync.Mutex
	applied  uint64
	wanted   uint64    // see object.ReportAnswer.NetworkIndex
	since    time.Time // since when applied has been below wanted without advancing
	answered time.Time // when the last answer arrived
	returned bool      // an answer has ended an absence
}

// demand records the index in an answer. It may be lower than the previous one, for example after a restore.
func (f *freshness) demand(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	returned := !f.answered.IsZero() && time.Since(f.answered) > absence
	hadNoChance := returned && !f.isStale()
	if f.applied >= f.wanted || hadNoChance {
		f.since = time.Now()
	}
	f.wanted = index
	f.answered = time.Now()
	f.returned = f.returned || returned
	if returned || f.applied < f.wanted {
		wakeUp(f.news)
	}
}

// advance records the index of an applied view. A node that advances is not stale, even if the leader stays ahead.
func (f *freshness) advance(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if index != f.applied {
		f.applied = index
		f.since = time.Now()
	}
}

// confirmed reports whether the leader has answered since the agent started, and the view has reached its index.
func (f *freshness) confirmed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.answered.IsZero() && f.applied >= f.wanted
}

// isStale reports whether the view has been stuck for too long; f.mu is held. The masters must have answered in the
// meantime, so that their outage cannot make all nodes stale.
func (f *freshness) isStale() bool {
	mastersWork := f.answered.Sub(f.since) >= timing.SecondTry
	return f.applied < f.wanted && mastersWork && time.Since(f.since) >= timing.StaleView
}

// takeReturn reports whether the node has returned from an absence since the last call.
func (f *freshness) takeReturn() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	returned := f.returned
	f.returned = false
	return returned
}

// viewLag describes a view that has not reached the leader's index.
type viewLag struct {
	stuck    time.Duration
	stale    bool
	received bool // the watch has delivered a newer view, so the master is not at fault
}

// lag returns false if the node's view is current, or if the node needs none.
func (a *Agent) lag() (viewLag, bool) {
	a.view.mu.Lock()
	received := a.view.index
	a.view.mu.Unlock()
	f := &a.reports.freshness
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(a.cfg.Tools) == 0 || f.applied >= f.wanted {
		return viewLag{}, false
	}
	return viewLag{stuck: time.Since(f.since), stale: f.isStale(), received: received > f.applied}, true
}

// viewBehind returns why the node's view of the network has been behind the leader's for timing.StaleView, or "".
// It waits for neither a disk nor the masters.
func (a *Agent) viewBehind() string {
	lag, _ := a.lag()
	if !lag.stale {
		return ""
	}
	cause := "no master sends it the changes; see berth master list"
	if lag.received {
		cause = "it cannot apply the changes; see its events and its log"
	}
	return fmt.Sprintf("its view of the network is more than %s behind, because %s", timing.StaleView, cause)
}

// keepFresh moves the watches of a node that lags to another master, and signals changed when the result of viewBehind
// changes. It sleeps while the view is current.
func (a *Agent) keepFresh(ctx context.Context, changed chan<- struct{}) {
	var moved time.Time
	var again <-chan time.Time
	var behind string
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.reports.freshness.news:
		case <-again:
		}
		lag, lags := a.lag()
		starved := !lag.received && lag.stuck >= timing.SecondTry && time.Since(moved) >= timing.MasterSilence
		// After an absence, TCP can take as long again to resume the old connections.
		returned := a.reports.freshness.takeReturn()
		if m, ok := a.cfg.Masters.(movingMasters); ok && (starved || returned) && m.MoveWatches() {
			a.log.Info("the node may have missed changes, and opens its watches again")
			moved = time.Now()
		}
		if why := a.viewBehind(); why != behind {
			behind = why
			wakeUp(changed)
		}
		again = nil
		if lags || behind != "" {
			again = time.After(lagPeriod)
		}
	}
}

// wakeUp puts an element into a channel unless it is full.
func wakeUp(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
