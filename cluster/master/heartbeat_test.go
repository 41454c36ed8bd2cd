package master

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestBehind(t *testing.T) {
	node := func(name string, c object.NodeCondition) object.Object {
		return &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name}, Status: object.NodeStatus{Condition: c}}
	}
	v := state.Load(1, []object.Object{node("behind", object.NodeReady), node("lost", object.NodeLost), node("plain", object.NodeReady),
		node("there", object.NodeReady), node("unheard", object.NodeReady), node("unwell", object.NodeNotReady)}).Snapshot()
	b := heartbeats{heard: map[string]heartbeat{}}
	now := time.Now()
	for name, applied := range map[string]uint64{"behind": 9, "lost": 3, "plain": 0, "there": 10, "unwell": 9} {
		b.record(name, applied, now)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if got, want := b.awaitAcknowledgements(ended, v, 10), []string{"behind", "unheard", "unwell"}; !slices.Equal(got, want) {
		t.Fatalf("%v, want %v", got, want)
	}
	synctest.Test(t, func(t *testing.T) {
		results := make(chan []string, 2)
		for range cap(results) {
			go func() { results <- b.awaitAcknowledgements(t.Context(), v, 10) }()
		}
		synctest.Wait()
		b.record("behind", 11, now)
		b.record("unheard", 0, now)
		b.record("unwell", 9, now)
		b.excuseAbsent(v)
		if synctest.Wait(); len(results) > 0 {
			t.Fatal("the wait has ended although a node is behind")
		}
		b.excuseAbsent(state.Load(2, []object.Object{node("unwell", object.NodeLost)}).Snapshot())
		if got := append(<-results, <-results...); len(got) != 0 || len(b.awaited) != 0 {
			t.Errorf("still waiting for %v, with %d indexes", got, len(b.awaited))
		}
	})
}

func TestNodesReportSeveralTimesWithinAShortTimeout(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{3 * time.Second: time.Second, time.Minute: 5 * time.Second} {
		if m := startMaster(t, func(c *Config) { c.NodeTimeout = timeout }); m.config.Heartbeat != want {
			t.Errorf("with a node timeout of %s, nodes report every %s, want %s", timeout, m.config.Heartbeat, want)
		}
	}
}
