package clustertest

import (
	"bytes"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// What the masters ask for at a volume, its node does: a snapshot, and the end of its data when it
// can be restored no longer.
func TestNodesCareForVolumes(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Masters: 1, Nodes: 2})
	ctx := testContext(t)
	c.Eventually("both nodes are there", func() bool {
		n := 0
		for range state.All[*object.Node](c.Snapshot(), object.KindNode) {
			n++
		}
		return n == 2
	})
	ref := object.Ref{Kind: object.KindVolume, Namespace: "default", Name: "db"}
	v := &object.PersistentVolume{Meta: object.Meta{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}, Spec: object.PersistentVolumeSpec{Size: 1 << 30, Node: "n2"}}
	var create object.Changeset
	create.Create(v)
	if _, err := c.Propose(ctx, create); err != nil {
		t.Fatal(err)
	}
	find := func() *object.PersistentVolume {
		x, _ := state.Find[*object.PersistentVolume](c.Snapshot(), ref)
		return x
	}
	change := func(f func(*object.PersistentVolumeSpec)) {
		t.Helper()
		x := find()
		after := x.Clone().(*object.PersistentVolume)
		f(&after.Spec)
		var cs object.Changeset
		cs.Update(x, after)
		if _, err := c.Propose(ctx, cs); err != nil {
			t.Fatal(err)
		}
	}
	c.Eventually("it has a place", func() bool { return find().Spec.Source.ID != "" })
	change(func(s *object.PersistentVolumeSpec) {
		s.Task = &object.VolumeTask{ID: "1", Do: object.VolumeSnapshot, Snapshot: "first", Asked: time.Now()}
	})
	c.Eventually("the snapshot is there", func() bool {
		is := find().Status.Data
		return is.Done == "1" && len(is.Snapshots) == 1 && is.Snapshots[0].Name == "first"
	})
	change(func(s *object.PersistentVolumeSpec) {
		s.Was, s.Destroyed, s.Until = "db", time.Now().Add(-time.Hour), time.Now().Add(-time.Minute)
	})
	c.Eventually("its data and its row are gone", func() bool { return find() == nil })
}

// The restored state has the newer volume even if its node never reports it.
func TestRestoreKeepsNewerData(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Masters: 1})
	ctx := testContext(t)
	var snapshot bytes.Buffer
	must(t, c.Master(c.Leader()).Save(ctx, &snapshot))
	x := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "default", Name: "db"},
		Spec:   object.PersistentVolumeSpec{Size: 1 << 30, Node: "n9", Source: object.VolumeSource{ID: "default.db.0123456789"}},
		Status: object.PersistentVolumeStatus{InUse: time.Now()}}
	var create object.Changeset
	create.Create(x)
	_, err := c.Propose(ctx, create)
	must(t, err, c.Master(c.Leader()).Restore(ctx, &snapshot))
	if kept, ok := state.Find[*object.PersistentVolume](c.Snapshot(), x.Ref()); !ok || !kept.Unclaimed() || kept.Spec.Source != x.Spec.Source {
		t.Errorf("after the restore, the volume is %+v", kept)
	}
}
