package work

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestOnlyTheNewestTryKeepsAnItem(t *testing.T) {
	q := New(1, start)
	q.Add("db", instance("a"), start)
	q.Deliver(lease(t, q, 0, "a"), Request{"x", 1})
	q.Begin(Request{"x", 3}, start)
	if q.Deliver(lease(t, q, 0, "a"), Request{"x", 2}) {
		t.Fatal("a try that was given up has got the item")
	}
	q.Deliver(lease(t, q, 0, "a"), Request{"x", 3})
	q.Begin(Request{"x", 2}, start) // it arrives late
	q.Begin(Request{"y", 4}, start)
	lease(t, q, 0, "")
}

func TestLeaseEndsWhenTheNodeOfItsPodFallsSilent(t *testing.T) {
	pod := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "tools", Name: "operator"}, Spec: object.PodSpec{Node: "n1"}}
	v, q := state.Load(1, []object.Object{pod}).Snapshot(), New(1, start)
	silence := func(name string) {
		before := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name}}
		after := &object.Node{Meta: before.Meta, Status: object.NodeStatus{SilentSince: start}}
		q.Observe(v, state.Event{Ref: before.Ref(), Before: before, After: after}, start)
	}
	q.Add("db", instance("a"), start)
	q.Hold(lease(t, q, 0, "a"), pod.Ref())
	silence("n2")
	lease(t, q, 0, "")
	silence("n1")
	lease(t, q, 0, "a")
}
