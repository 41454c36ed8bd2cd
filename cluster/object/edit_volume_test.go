package object

import (
	"testing"
	"time"
)

func TestWorkOnDataIsNoDrift(t *testing.T) {
	before := &PersistentVolume{Meta: Meta{Kind: KindVolume, Namespace: "shop", Name: "files"},
		Spec: PersistentVolumeSpec{Size: 1 << 20, Node: "n1", Source: VolumeSource{ID: "a"}, Writer: VolumeWriter{Pod: "web"}}}
	after := &PersistentVolume{Meta: before.Meta,
		Spec: PersistentVolumeSpec{Size: 2 << 20, Source: VolumeSource{ID: "b"}, Task: &VolumeTask{Do: VolumeFetch}, Move: &VolumeMove{ID: "m"}, LeftClass: "ssd"}}
	if edits := Edited(before, after, "kim", "", time.Time{}, 1); len(edits) != 1 || edits[0].Path != "size" {
		t.Errorf("only the size is an edit, but these were recorded: %+v", edits)
	}
}
