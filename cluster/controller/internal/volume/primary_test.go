package volume

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestPrimaryMovesLast(t *testing.T) {
	members := []struct {
		set, name    string
		primaryIndex uint64
		waits        string
	}{
		{"db", "db-0", 1, "waits until db-1 has moved: the primary of a set moves last"},
		{"db", "db-1", 0, ""},
		{"cache", "cache-0", 1, ""},
	}
	all := []object.Object{&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "target"}, Status: object.NodeStatus{Condition: object.NodeReady}}}
	var movers []*mover
	for _, member := range members {
		x := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: member.name}}
		x.Spec.Move = &object.VolumeMove{ID: x.Name, Phase: object.MoveCopying, With: []string{x.Name}}
		x.Spec.Move.To.Node = "target"
		p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "shop", Name: member.name}}
		p.Owner = object.Ref{Kind: object.KindStatefulSet, Namespace: "shop", Name: member.set}
		p.Spec.Volumes = []object.PodVolume{{Volume: x.Name}}
		p.Status.PrimaryIndex = member.primaryIndex
		all = append(all, x, p)
		movers = append(movers, &mover{volumes: []*object.PersistentVolume{x}, pods: []*object.Pod{p}, move: *x.Spec.Move})
	}
	for i, m := range movers {
		m.Work = reconcile.NewWork("volume", state.Load(1, all).Snapshot(), time.Unix(1000, 0))
		if got := m.awaitedPause(); got != members[i].waits {
			t.Errorf("%s: got %q, want %q", members[i].name, got, members[i].waits)
		}
	}
}
