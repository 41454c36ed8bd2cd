package view_test

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/view"
)

func TestRestoreFromAnotherVolumeLosesAllData(t *testing.T) {
	volume := func(namespace, name string) object.Ref {
		return object.Ref{Kind: object.KindVolume, Namespace: namespace, Name: name}
	}
	saved := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	for from, want := range map[object.Ref]string{
		volume("staging", "db"):    "of volume.db in /store\nLost:    all writes since 2026-01-02",
		volume("staging", "other"): "of volume.other in /store\nLost:    all of its current data",
		volume("production", "db"): "of production/volume.db in /store\nLost:    all of its current data",
	} {
		x := plan.VolumeData{Volume: volume("staging", "db"), Time: saved, Replaces: true, InPlace: true,
			Backup: &object.BackupCopy{ID: "0123abcd", Store: "/store", Volume: from}}
		if got := strings.Join(view.RestoreLines(&x, true, saved.Add(time.Hour)), "\n"); !strings.Contains(got, want) {
			t.Errorf("the restore from %s prints\n%s\nwant %q", from, got, want)
		}
	}
}
