package storage

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestSharedDataThatAnotherNodeHasPurgedIsGone(t *testing.T) {
	former, _ := open(t)
	current, _ := open(t)
	v := volume("a", at(t.TempDir()))
	v.Source.ID, v.Source.Remote = "default.a."+object.Digest(1), true
	former.mustAttach(t, "p", v)
	for _, want := range []bool{true, false} {
		found := former.Found(nil)
		if len(found) != 1 {
			t.Fatalf("the node has found %+v", found)
		}
		if there, err := former.Exists(t.Context(), &found[0].Source); there != want || err != nil {
			t.Errorf("Exists returns %t, %v; want %t", there, err, want)
		}
		if err := current.Do(t.Context(), &v.Source, &object.VolumeTask{Do: object.VolumePurge}); err != nil {
			t.Fatal(err)
		}
	}
}
