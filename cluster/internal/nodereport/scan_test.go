package nodereport

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// A volume has moved to another namespace, and has been restored from a backup after a recovery. A node that the
// recovered state did not know then reports newer data.
func TestLateNodeWithNewerData(t *testing.T) {
	const origin = "former.uploads.0000000000"
	began := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	history := object.History("").Next(began, "a")
	for _, epoch := range []int{0, 1} {
		x, lost := volumeOn("n2", "files"), object.DataVersion{Origin: origin, ID: origin}
		x.Spec.Source = object.VolumeSource{ID: "former.uploads.2222222222", Origin: origin, Epoch: 2, Restored: began.Add(time.Minute)}
		x.Spec.Restoration = &object.Restoration{Lost: lost, Backup: &object.BackupCopy{ID: "b", Of: lost}, Target: "n2"}
		uptime := &object.Uptime{Meta: object.Meta{Kind: object.KindUptime, Name: object.UptimeName}}
		uptime.Spec.History = history
		w := newCluster(t, x, uptime)
		found := []object.FoundVolume{{Source: object.VolumeSource{ID: fmt.Sprint("former.uploads.000000000", epoch), Origin: origin, Epoch: epoch}}}
		w.report(object.Report{Node: "n1", Found: found})
		w.report(object.Report{Node: "n1", Found: found, Scanned: history})
		if waits := w.get(x.Ref()).(*object.PersistentVolume).AwaitsSource(); waits != (epoch > 0) {
			t.Errorf("with data of the epoch %d, waiting is %t", epoch, waits)
		}
		copies := slices.Collect(w.store.Snapshot().VolumesWithData(found[0].Source.ID))
		if len(copies) != 1 {
			t.Fatalf("%d volumes have the data", len(copies))
		}
		if of, _ := copies[0].CopyOf(); copies[0].Namespace != x.Namespace || of != x.Name {
			t.Errorf("the data is listed as %s, a copy of %s", copies[0].Ref(), of)
		}
	}
}
