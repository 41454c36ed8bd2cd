package controller

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

// loseLeaseHolder starts two members with a lease and a grace period of five seconds on one node. That node is then
// lost after the default timeout.
func loseLeaseHolder(t *testing.T, lease time.Duration, edit func(*world, *object.Node)) (*world, object.Ref) {
	w := newWorld(t, 1)
	w.put(&object.VolumeClass{
		Meta: object.Meta{Kind: object.KindVolumeClass, Name: "nas"},
		Spec: object.VolumeClassSpec{NFS: &object.NFSStorage{Server: "nas.example", Path: "/export"}, Retain: object.DefaultRetain},
	})
	w.waitForPhase(w.commit(one(db("ok:1", 2, func(s *object.StatefulSet) {
		s.Spec.Pod.Volumes[0].Class = "nas"
		s.Spec.Pod.StopWhenCutOff, s.Spec.Pod.Grace = object.Duration(lease), object.Duration(5*time.Second)
	}))), object.RevisionHealthy)
	w.passTime(time.Minute)

	n, _ := state.Find[*object.Node](w.view(), object.Ref{Kind: object.KindNode, Name: w.pod("db-0").Spec.Node})
	lost := n.Clone().(*object.Node)
	lost.Status.Condition, lost.Status.Since = object.NodeLost, w.now
	lost.Status.EnforcesLeases, lost.Status.SilentSince = true, w.now.Add(-timing.NodeTimeout)
	if edit != nil {
		edit(w, lost)
	}
	w.dead[n.Name] = true
	var c object.Changeset
	c.UpdateStatus(n, lost)
	w.apply(c)
	w.reconcile()
	return w, n.Ref()
}

func TestLostPodsStopAfterTheirLease(t *testing.T) {
	for _, c := range []struct {
		name        string
		lease, wait time.Duration // the wait counts from the loss
		edit        func(*world, *object.Node)
	}{
		{name: "the lease outlasts the node timeout", lease: time.Minute, wait: 40 * time.Second},
		{name: "the lease has ended before the loss", lease: 15 * time.Second},
		{name: "a short lease is rounded up", lease: time.Second, wait: 20 * time.Second,
			edit: func(w *world, n *object.Node) { n.Status.SilentSince = w.now.Add(-5 * time.Second) }},
		{name: "the node is of an older release", lease: time.Minute, wait: 125 * time.Second,
			edit: func(_ *world, n *object.Node) { n.Status.EnforcesLeases = false }},
		{name: "the state was restored", lease: time.Minute, wait: 125 * time.Second,
			edit: func(w *world, n *object.Node) { n.Status = object.Resumed(n, w.now).(*object.Node).Status }},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, _ := loseLeaseHolder(t, c.lease, c.edit)
			holds := func(name string) bool { return w.pod(name) != nil && w.pod(name).Holds() }
			w.passTime(max(0, c.wait-time.Second))
			if !holds("db-0") || !holds("db-1") {
				t.Fatalf("a pod has lost its volume while it may still run:\n%s", w.dump())
			}
			w.passTime(2 * time.Second)
			if holds("db-0") || holds("db-1") {
				t.Fatalf("a pod holds its volume after its lease:\n%s", w.dump())
			}
		})
	}
}

func TestEndOfALeaseConflictsWithAReport(t *testing.T) {
	w, node := loseLeaseHolder(t, time.Minute, nil)
	result, err := nodes{}.Reconcile(w.view(), node, w.now.Add(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	w.setNode(node.Name, object.NodeReady)
	if _, err := w.view().Fork().Apply(w.view().Index()+1, result.Changes); !object.IsCode(err, object.CodeConflict) {
		t.Errorf("the write that gives up the pods of a returned node ends with %v, want a conflict", err)
	}
}
