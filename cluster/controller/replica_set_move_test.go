package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A replica set whose template has gained a volume has pods with and without it.
func TestAPodWhoseVolumeIsAboutToMoveReplacesNoOther(t *testing.T) {
	now := time.Date(2024, time.January, 1, 0, 0, 0, 0, time.UTC)
	meta := func(kind object.Kind, name string) object.Meta {
		return object.Meta{Kind: kind, Namespace: "default", Name: name}
	}
	for _, move := range []*object.VolumeMove{nil, {Phase: object.MoveCopying}} {
		set := &object.ReplicaSet{Meta: meta(object.KindReplicaSet, "web"), Spec: object.ReplicaSetSpec{Replicas: 1, Pod: template("ok:1")}}
		pod := func(name string, spec object.PodSpec) *object.Pod {
			p := &object.Pod{Meta: meta(object.KindPod, name), Spec: spec, Status: object.PodStatus{Phase: object.PodRunning, Ready: true, Since: now.Add(-time.Hour)}}
			p.Owner, p.Spec.Node = set.Ref(), "n1"
			return p
		}
		leaving := pod("web-0", object.PodSpec{Move: true})
		tied := pod("web-1", object.PodSpec{Ordinal: 1, Volumes: []object.PodVolume{{Name: "data", Volume: "data", Shared: true}}})
		data := &object.PersistentVolume{Meta: meta(object.KindVolume, "data"), Spec: object.PersistentVolumeSpec{Node: "n1", Shared: true, Move: move}}
		r, err := replicaSets{}.Reconcile(state.Load(1, []object.Object{set, leaving, tied, data}).Snapshot(), set.Ref(), now)
		if err != nil {
			t.Fatal(err)
		}
		if stopped := slices.ContainsFunc(r.Changes.Changes, func(c object.Change) bool { return c.Ref == leaving.Ref() }); stopped != (move == nil) {
			t.Errorf("with the move %+v, the leaving pod is stopped: %t", move, stopped)
		}
	}
}

func TestADrainWarnsOnlyOfPodsWhoseVolumesStay(t *testing.T) {
	for _, move := range []*object.VolumeMove{nil, {Phase: object.MoveCopying}} {
		node := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Spec: object.NodeSpec{Drain: true}}
		data := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "default", Name: "data"}, Spec: object.PersistentVolumeSpec{Node: "n1", Move: move}}
		member := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: "db-0", Owner: ref(object.KindStatefulSet, "db")},
			Spec: object.PodSpec{Node: "n1", Volumes: []object.PodVolume{{Name: "data", Volume: "data"}}}, Status: object.PodStatus{Phase: object.PodRunning}}
		r, err := nodes{}.Reconcile(state.Load(1, []object.Object{node, data, member}).Snapshot(), node.Ref(), time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		if warned := !r.Changes.Empty(); warned != (move == nil) {
			t.Errorf("with the move %+v, there is a warning: %t", move, warned)
		}
	}
}
