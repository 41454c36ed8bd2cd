package controller

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func (d *database) setDrain(node string, drain bool) {
	edit(d.world, ref(object.KindNode, node), func(n *object.Node) { n.Spec.Drain, n.Spec.Unschedulable = drain, drain })
	d.runUntilIdle()
}

func (d *database) assertHandover(node string, want object.HandoverState) {
	d.t.Helper()
	var got object.HandoverState
	for _, o := range d.view().HandoversFrom(node) {
		got = o.Handover
	}
	if outage, short := d.view().OutageOf(d.set().Ref(), nil); got != want || short != (want != "") {
		d.t.Fatalf("the handover is %q, want %q; the outage is %v: %+v\n%s", got, want, short, outage, d.dump())
	}
}

func TestDrainHandsOverThePrimaryRole(t *testing.T) {
	for _, class := range []string{"", "nas"} {
		w := newWorld(t, 3)
		w.put(&object.VolumeClass{Meta: object.Meta{Kind: object.KindVolumeClass, Name: "nas"}, Spec: object.VolumeClassSpec{NFS: &object.NFSStorage{Server: "nas.example", Path: "/export"}}})
		d := runDatabase(w, "db-0", func(s *object.StatefulSet) { s.Spec.Pod.Volumes[0].Class = class })
		d.setDrain("n1", true)
		for range 5 {
			d.assertHandover("n1", object.HandoverPending)
			d.passTime(time.Second)
		}
		d.assertHandover("n1", "")
		d.passTime(10 * time.Minute)
		d.assertHistory("db-0", "db-2")
		d.assertIdle()
	}
}

func TestDrainRestartsThePrimaryOnlyOnce(t *testing.T) {
	for only, promoted := range map[string]string{"db-0": "db-0", "none": ""} {
		d := runDatabase(newWorld(t, 3), "db-0")
		d.only = only
		d.setDrain("n1", true)
		d.succeed()
		d.assertMembersStay(three, 10*time.Minute)
		d.assertHistory("db-0", promoted)
		d.assertHandover("n1", object.HandoverFailed)

		d.setDrain("n1", false)
		d.promote("db-0")
		d.only, d.promoted = "", nil
		d.setDrain("n1", true)
		d.passTime(time.Minute)
		d.assertHistory("db-0 db-0", "db-2")
	}
}

func TestHandoverKeepsTheMajority(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-0")
	d.failProbe("db-1")
	d.setDrain("n1", true)
	d.passTime(10 * time.Minute)
	d.assertHistory("", "")
	d.assertHandover("n1", object.HandoverImpossible)
	d.dead["n2"] = false
	d.passTime(time.Minute)
	d.assertHistory("db-0", "db-2")
}

func TestHandoverNeedsAMemberThatStays(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-0")
	for _, node := range []string{"n3", "n2", "n1"} {
		d.setDrain(node, true)
	}
	d.passTime(10 * time.Minute)
	d.assertHistory("", "")
	d.assertHandover("n1", object.HandoverImpossible)
	d.setDrain("n3", false)
	d.passTime(time.Minute)
	d.assertHistory("db-0", "db-2")
}

func TestHandoverWaitsForAMemberThatHasJustReturned(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-0", func(s *object.StatefulSet) { s.Spec.Update.MinReadyTime = object.Duration(30 * time.Second) })
	d.put(d.pod("db-1").Stopped(object.StopRequested))
	d.setDrain("n1", true)
	d.passTime(30 * time.Second)
	d.assertHistory("db-1", "")
	d.passTime(30 * time.Second)
	d.assertHistory("db-1 db-0", "db-2")
}

func TestDrainDuringAnUpdateAddsNoSwitchover(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-0")
	d.commit(one(db("ok:2", 3, withPrimary)))
	d.runUntilIdle()
	d.setDrain("n1", true)
	d.passTime(10 * time.Minute)
	d.assertHistory("db-2 db-1 db-0", "db-2")
	d.assertHandover("n1", "")
}
