package controller

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func (w *world) assertOlderData(members int, want bool) {
	w.t.Helper()
	older := w.view().OlderDataAfter(w.set().Ref(), db("ok:1", members, withPrimary))
	if (older != nil) != want {
		w.t.Fatalf("with %d members, got %+v:\n%s", members, older, w.dump())
	}
}

func TestScaleDownAfterAFailoverWouldLoseWrites(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-0")
	d.assertOlderData(1, false)

	first := d.pod("db-0").Spec.Node
	d.setNodeLost(first, true)
	d.passTime(time.Minute)
	d.assertHistory("", "db-2")
	d.assertOlderData(1, true)
	d.assertOlderData(2, false) // db-1 can take over
	d.assertOlderData(0, false)

	// The record of the last primary outlasts its pod.
	d.only = "none"
	edit(d.world, d.set().Ref(), func(s *object.StatefulSet) { s.Spec.Replicas = 0 })
	d.passTime(time.Minute)
	if p := d.view().PrimaryOf(d.set().Ref()); p != nil {
		t.Fatalf("%s is still the primary", p.Name)
	}
	d.assertOlderData(1, true)
	d.assertOlderData(3, false)
}

func TestScaleDownWithAReadyReplicaLosesNothing(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-2")
	d.assertOlderData(1, false)

	// A primary that has lost its power cannot hand over its last writes.
	d.only = "none"
	d.setNodeLost(d.pod("db-2").Spec.Node, true)
	d.passTime(time.Minute)
	d.assertOlderData(1, true)
}
