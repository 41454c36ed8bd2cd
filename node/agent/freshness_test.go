package agent

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

// demandingMasters answer reports with an index of the network, and count the moves of the watches.
type demandingMasters struct {
	Masters
	index atomic.Uint64
	moves atomic.Int32
	down  atomic.Bool
}

func (m *demandingMasters) Report(context.Context, object.Report) (object.ReportAnswer, error) {
	if m.down.Load() {
		return object.ReportAnswer{}, &object.Error{Code: object.CodeNoLeader}
	}
	return object.ReportAnswer{NetworkIndex: m.index.Load()}, nil
}

func (m *demandingMasters) MoveWatches() bool {
	m.moves.Add(1)
	return true
}

// whileLagging runs a test in virtual time, with an agent that has applied index 5 and has just learned of index 100.
func whileLagging(t *testing.T, test func(*testing.T, *Agent, *demandingMasters)) {
	synctest.Test(t, func(t *testing.T) {
		m, log := new(demandingMasters), slog.New(slog.DiscardHandler)
		m.index.Store(100)
		a := &Agent{cfg: Config{Masters: m, Tools: []NamedTool{{}}}, log: log, view: newView(), reports: newReporter("n1", nil, m, log)}
		a.reports.setApplied(5, false)
		go a.reports.run(t.Context())
		go a.keepFresh(t.Context(), nil)
		synctest.Wait()
		test(t, a, m)
	})
}

func TestLaggingNodeMovesTwiceBeforeItIsBehind(t *testing.T) {
	whileLagging(t, func(t *testing.T, a *Agent, m *demandingMasters) {
		time.Sleep(timing.StaleView - time.Second)
		if why := a.viewBehind(); why != "" || m.moves.Load() != 2 {
			t.Errorf("before the limit: %d moves and the reason %q", m.moves.Load(), why)
		}
		time.Sleep(time.Second)
		if why := a.viewBehind(); !strings.Contains(why, "no master sends") {
			t.Errorf("at the limit: %q", why)
		}
		m.index.Store(5)
		time.Sleep(timing.Heartbeat)
		if why := a.viewBehind(); why != "" {
			t.Errorf("after a restore with a lower index: %q", why)
		}
	})
}

func TestSlowNodeIsNotBehind(t *testing.T) {
	whileLagging(t, func(t *testing.T, a *Agent, m *demandingMasters) {
		for range 10 {
			index := m.index.Add(10) - 10
			a.view.event(object.WatchEvent{Op: object.WatchBookmark, Index: index})
			time.Sleep(timing.StaleView - 1100*time.Millisecond)
			if why := a.viewBehind(); why != "" || m.moves.Load() != 0 {
				t.Fatalf("%d moves and the reason %q", m.moves.Load(), why)
			}
			a.reports.setApplied(index, false)
		}
	})
}

func TestOutageOfTheMastersLeavesNoNodeBehind(t *testing.T) {
	whileLagging(t, func(t *testing.T, a *Agent, m *demandingMasters) {
		m.down.Store(true)
		time.Sleep(time.Minute)
		if why := a.viewBehind(); why != "" {
			t.Errorf("during the outage: %q", why)
		}
		m.down.Store(false)
		time.Sleep(timing.SecondTry + time.Millisecond)
		if why, silent := a.viewBehind(), time.Since(a.reports.lastAnswer()); why != "" || silent > timing.Heartbeat {
			t.Errorf("after the outage: the reason is %q, and the last answer is %s old", why, silent)
		}
	})
}
