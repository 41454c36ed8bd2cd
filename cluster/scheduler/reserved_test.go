package scheduler

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// The pod of a member has ended, and its replacement does not exist yet.
func TestMemberKeepsItsRoom(t *testing.T) {
	large := object.PodTemplate{Containers: []object.Container{{Name: "c", Resources: object.Resources{Memory: gib(5)}}}}
	for replicas, want := range []string{"waiting>n1", ""} {
		set := &object.StatefulSet{Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "default", Name: "db"}, Spec: object.StatefulSetSpec{Replicas: replicas, Pod: large}}
		set.Spec.Pod.Volumes = []object.Volume{{Name: "data", Size: 1}}
		set.Spec.Pod.Containers = []object.Container{large.Containers[0]}
		set.Spec.Pod.Containers[0].Mounts = []object.Mount{{Volume: "data", Path: "/data"}}
		data := volume("db-0-data", "", 1)
		data.Spec.Of, data.Spec.As, data.Spec.Node, data.Spec.Writer = set.Ref(), "data", "n1", object.VolumeWriter{Pod: "db-0", Created: 1}
		waiting := writerOf("waiting")
		waiting.Spec.Memory = gib(5)
		w, s := newWorld(t, disk("n1", nil, nil), set, data, waiting, template("t", large)), New()
		if got := places(s.Place(w.v(), t0, 0)); got != want {
			t.Errorf("with %d members, the round placed %q, want %q", replicas, got, want)
		}
		if replicas == 0 {
			continue
		}
		member := writerOf("db-0", data.Name)
		member.Spec.Memory = gib(5)
		w.create(member)
		if got := places(s.Place(w.v(), t0, 0)); got != "db-0>n1" {
			t.Errorf("with the replacement, the round placed %q", got)
		}
	}
}
