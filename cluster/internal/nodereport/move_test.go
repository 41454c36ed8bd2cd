package nodereport

import (
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Of the copies that a returning node has, only an unfinished one is deleted. Another may have the newest
// data, for example if a backup has taken its place.
func TestOnlyUnfinishedCopiesAreDeleted(t *testing.T) {
	const first, unfinished = "default.db.0123456789", "default.db.9876543210"
	refilled := volumeOn("n2", "db")
	refilled.Spec.Source.Origin = first
	w := newCluster(t, refilled)
	w.report(object.Report{Node: "n1", Found: []object.FoundVolume{
		{Source: object.VolumeSource{ID: first}}, {Source: object.VolumeSource{ID: unfinished, Origin: first, Epoch: 1}, Partial: true},
	}})
	volumes := slices.Collect(state.All[*object.PersistentVolume](w.store.Snapshot(), object.KindVolume))
	if len(volumes) != 3 || volumes[0].Spec.Source != refilled.Spec.Source {
		t.Fatalf("%d volumes, of which the first is %+v", len(volumes), volumes[0].Spec)
	}
	for _, x := range volumes[1:] {
		if x.Destroyed() != (x.Spec.Source.ID == unfinished) || x.Spec.Node != "n1" {
			t.Errorf("%s: %+v", x.Name, x.Spec)
		}
	}
}
