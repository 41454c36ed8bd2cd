package master

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// The important set has the last name, so the queue alone would reach it after all the others.
func TestImportantPodsOfALostNodeAreReplacedFirst(t *testing.T) {
	const sets = 4 * keysPerRound
	m := startMaster(t, func(c *Config) { c.Controllers, c.NodeTimeout = controller.All(), time.Hour })
	node := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: object.NodeStatus{Condition: object.NodeReady, Pods: sets}}
	cs := object.Changeset{Author: "test"}
	cs.Create(node)
	var important *object.ReplicaSet
	for i := range sets {
		important = &object.ReplicaSet{Meta: object.Meta{Kind: object.KindReplicaSet, Namespace: "default", Name: fmt.Sprintf("set%04d", i)}, Spec: object.ReplicaSetSpec{Replicas: 1}}
		important.Spec.Pod.Labels = map[string]string{"app": important.Name}
		cs.Create(important)
	}
	important.Spec.Pod.Priority = 100
	if _, err := m.node.Propose(t.Context(), cs); err != nil {
		t.Fatal(err)
	}
	eventually(t, "all pods are on the node, and the controllers are idle", func() bool {
		v := m.node.Snapshot()
		q := m.queueAt(t.Context(), v.Index())
		return v.UsageOf(node.Name).Pods == sets && q != nil && q.Len() == 0
	})

	node, _ = state.Find[*object.Node](m.node.Snapshot(), node.Ref())
	cs = object.Changeset{Author: "test"}
	cs.SetStatus(node, &object.NodeStatus{Condition: object.NodeLost})
	// Pods are replaced only while a node is connected. This one is cordoned, so that the replacements stay pending.
	cordoned := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n2"}, Status: object.NodeStatus{Condition: object.NodeReady}}
	cordoned.Spec.Unschedulable = true
	cs.Create(cordoned)
	if _, err := m.node.Propose(t.Context(), cs); err != nil {
		t.Fatal(err)
	}
	eventually(t, "all pods have replacements", func() bool {
		m.Cluster().Heartbeat(cordoned.Name, 0)
		return m.node.Snapshot().PendingCount() == sets
	})
	pods := slices.Collect(m.node.Snapshot().Pending())
	own := pods[slices.IndexFunc(pods, func(p *object.Pod) bool { return p.Owner == important.Ref() })]
	if earlier := slices.DeleteFunc(pods, func(p *object.Pod) bool { return p.Created >= own.Created }); len(earlier) > keysPerRound {
		t.Errorf("%d pods without a priority were replaced before %s", len(earlier), own.Name)
	}
}

func TestOrderOfUrgentTasks(t *testing.T) {
	set := func(name string) task {
		return task{"replica_set", object.Ref{Kind: object.KindReplicaSet, Name: name}}
	}
	var u urgentTasks
	for range 2 {
		for name, priority := range map[string]urgency{"none": {}, "unapproved": {0, 1000}, "api": {50, 50}, "busy": {70, 70}, "front": {100, 100}} {
			u.add(set(name).key, priority)
		}
	}
	underWay := map[task]bool{set("busy"): true}
	for _, want := range [][]task{{set("front"), set("api")}, {set("busy"), set("unapproved")}, nil} {
		if got := u.take(2, underWay); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		clear(underWay)
	}
}
