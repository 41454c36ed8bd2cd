package master

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestLoadsAreKeptOnlyWhileTheyAreRecentAndWanted(t *testing.T) {
	var l loads
	now := time.Now()
	load := &object.Load{Pods: []object.PodLoad{{Name: "web-0", Created: 7, Used: object.Resource{CPU: 20}}}}
	if l.record("n1", load, now) || l.of("n1", now).pods != nil {
		t.Fatal("a load was accepted before the autoscaler had asked for it")
	}
	if !l.record("n1", load, now) || !l.record("n1", nil, now.Add(loadLifetime)) {
		t.Fatal("the node is not asked for its load")
	}
	if x := l.of("n1", now.Add(loadLifetime)); x.pods[podID{name: "web-0", created: 7}].CPU != 20 || x.sets != nil {
		t.Errorf("after a heartbeat without a load: %+v", x)
	}
	now = now.Add(loadLifetime + time.Second)
	if x := l.of("n1", now); x.pods != nil {
		t.Errorf("a heartbeat has kept a stale load: %+v", x)
	}
	l.of("removed", now)
	now = now.Add(loadInterest + time.Second)
	if l.record("n1", load, now) {
		t.Error("the node is still asked for a load that is not used")
	}
	if l.dropUnused(now); len(l.nodes) > 0 {
		t.Errorf("nodes are left: %v", l.nodes)
	}
}
