package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

// cutOffSite returns a cluster whose three nodes are lost, and the pods that still run on them.
func cutOffSite(t *testing.T) (w *world, originals []string) {
	t.Helper()
	w = started(t, web("ok:1", 3))
	w.passTime(time.Minute)
	originals = slices.Sorted(slices.Values(w.livePods("web")["ok:1"]))
	nodes := []string{"n1", "n2", "n3"}
	for _, name := range nodes {
		w.dead[name] = true
		node, _ := state.Find[*object.Node](w.view(), object.Ref{Kind: object.KindNode, Name: name})
		silent := node.Status
		silent.SilentSince = w.now
		var c object.Changeset
		c.SetStatus(node, &silent)
		w.apply(c)
	}
	for _, name := range nodes { // their last heartbeats were not simultaneous
		w.setNode(name, object.NodeLost)
		w.passTime(time.Second)
	}
	w.passTime(time.Minute)
	return w, originals
}

// reconnect lets a lost node report again.
func (w *world) reconnect(name string) {
	w.dead[name] = false
	node, _ := state.Find[*object.Node](w.view(), object.Ref{Kind: object.KindNode, Name: name})
	var c object.Changeset
	c.SetStatus(node, &object.NodeStatus{Condition: object.NodeReady, Since: w.now})
	w.apply(c)
}

func TestNodesThatReturnTogetherKeepTheirPods(t *testing.T) {
	w, originals := cutOffSite(t)
	w.reconnect("n1")
	w.passTime(timing.Heartbeat)
	if count := w.view().UsageOf("n1").Pods; count != 1 {
		t.Errorf("n1 has %d pods before the other nodes had time to report, want 1", count)
	}
	w.reconnect("n2")
	w.reconnect("n3")
	w.assertIdle()
	if pods := slices.Sorted(slices.Values(w.livePods("web")["ok:1"])); !slices.Equal(pods, originals) {
		t.Errorf("the pods are %v, and were %v", pods, originals)
	}
}

func TestANodeThatReturnsAloneGetsTheReplacements(t *testing.T) {
	w, _ := cutOffSite(t)
	w.reconnect("n1")
	w.passTime(timing.Suspicion)
	if count := w.view().UsageOf("n1").Pods; count != 3 {
		t.Errorf("n1 has %d pods, want 3:\n%s", count, w.dump())
	}
}
