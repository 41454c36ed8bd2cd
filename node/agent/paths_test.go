package agent_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/node/agent"
	"github.com/berthdev/berth/node/internal/avoid"
)

// pathTool is a tool with results of path tests.
type pathTool struct {
	tool
	unreachable []string
}

func (x *pathTool) Reachability() avoid.Paths {
	x.mu.Lock()
	defer x.mu.Unlock()
	return avoid.Paths{Tested: true, Unreachable: x.unreachable}
}

func TestToolsAvoidUnreachableNodesWithoutTheMasters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &pathTool{unreachable: []string{"n2"}}
		w := newWorld(t, nil, agent.NamedTool{Name: "routes", NetworkTool: x})
		expect := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			if got := x.last().Endpoints[0].Spec.Ready; len(got) != want {
				t.Errorf("%s: %+v are ready, want %d", when, got, want)
			}
		}
		e := endpoints("a", 4, "p", "q")
		e.Spec.Ready[0].Node, e.Spec.Ready[1].Node = "n1", "n2"
		w.m.told(object.WatchSynced, 5, service("a", 3), e, &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n2"}})
		expect("at first", 1)
		w.stop()
		x.set(func() { x.unreachable = nil })
		w.m.setAway(true)
		w.start()
		expect("in the saved view", 2)
		for _, unreachable := range [][]string{{"n2"}, nil} {
			x.set(func() { x.unreachable = unreachable })
			time.Sleep(timing.Heartbeat)
			expect("during the failure and the hold-down", 1)
		}
		time.Sleep(timing.HoldDown)
		expect("after the hold-down", 2)
	})
}
