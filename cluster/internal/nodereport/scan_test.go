package nodereport

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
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

// The state has data as unused that pods have used again since it was saved.
func TestScanReplacesAnOutdatedObject(t *testing.T) {
	now := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	history := object.History("").Next(now, "a")
	for name, spec := range map[string]object.PersistentVolumeSpec{
		"a leftover":         {Leftover: true, Was: "files-copy", Destroyed: now, Until: now},
		"a destroyed volume": {Was: "files", Destroyed: now, Until: now},
		"found data":         {Found: true},
	} {
		for epoch := range 2 {
			x := volumeOn("n1", "unused")
			x.Spec = spec
			x.Spec.Node, x.Spec.Source.ID = "n1", "default.files.0000000000"
			w := newCluster(t, x, &object.Uptime{Meta: object.Meta{Kind: object.KindUptime, Name: object.UptimeName}, Spec: object.UptimeSpec{History: history}})
			w.report(object.Report{Node: "n1"})
			w.report(object.Report{Node: "n1", Scanned: history, Found: []object.FoundVolume{{Source: object.VolumeSource{ID: x.Spec.Source.ID, Epoch: epoch}}}})
			after, _ := state.Find[*object.PersistentVolume](w.store.Snapshot(), x.Ref())
			dropped, again := after.Destroyed() && after.Spec.Until.IsZero(), Scan(w.store.Snapshot(), "n1", object.Format) != ""
			if dropped != (epoch > 0) || again != dropped {
				t.Errorf("%s with data of the epoch %d: dropping the object is %t, and scanning again is %t", name, epoch, dropped, again)
			}
		}
	}
}

// A running pod has data that the recovered state has under another object.
func TestAdoptedPodTakesItsDataFromOtherObjects(t *testing.T) {
	now := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		other   object.PersistentVolumeSpec
		follows bool
	}{
		"a leftover":          {object.PersistentVolumeSpec{Leftover: true, Was: "db-copy", Destroyed: now, Until: now.Add(time.Hour)}, true},
		"a destroyed volume":  {object.PersistentVolumeSpec{Was: "db-copy", Destroyed: now, Until: now.Add(time.Hour)}, true},
		"found data":          {object.PersistentVolumeSpec{Found: true}, true},
		"a volume of its own": {object.PersistentVolumeSpec{Stack: "other"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			const origin = "default.db.0000000000"
			x, other := volumeOn("n1", "db"), volumeOn("n1", "other")
			x.Spec.Source = object.VolumeSource{ID: "default.db.1111111111", Origin: origin, Epoch: 1}
			other.Spec = tc.other
			other.Spec.Node, other.Spec.Source.ID = "n1", origin
			pod := func(created uint64, source object.VolumeSource) *object.Pod {
				return &object.Pod{
					Meta:   object.Meta{Kind: object.KindPod, Namespace: x.Namespace, Name: "db-0", Created: created, Owner: object.Ref{Kind: object.KindStatefulSet, Namespace: x.Namespace, Name: "db"}},
					Spec:   object.PodSpec{Template: "db-1", Node: "n1", Volumes: []object.PodVolume{{Name: "data", Volume: x.Name, Source: source}}},
					Status: object.PodStatus{Phase: object.PodRunning, Ready: true},
				}
			}
			store := state.Load(2, []object.Object{x, other, pod(1, x.Spec.Source),
				&object.Uptime{Meta: object.Meta{Kind: object.KindUptime, Name: object.UptimeName}, Spec: object.UptimeSpec{Recovery: &object.Recovery{Index: 1000}}},
				&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: object.NodeStatus{Resync: object.ResyncAwaited}},
				&object.Template{Meta: object.Meta{Kind: object.KindTemplate, Namespace: x.Namespace, Name: "db-1"}},
			})
			changes, running := object.Changeset{Time: now}, pod(500, object.VolumeSource{ID: origin, Origin: origin, Epoch: 2})
			Write(store.Snapshot(), &changes, Sender{Node: "n1", Format: object.Format},
				object.Report{Node: "n1", Status: &object.NodeStatus{}, Inventory: &object.Inventory{Pods: []*object.Pod{running}}}, object.Format)
			if _, err := store.Apply(1002, changes); err != nil {
				t.Fatal(err)
			}
			var holders []string
			for y := range store.Snapshot().VolumesWithData(origin) {
				if !y.Destroyed() || !y.Spec.Until.IsZero() {
					holders = append(holders, y.Name)
				}
			}
			if len(holders) != 1 || (holders[0] == x.Name) != tc.follows {
				t.Errorf("the data belongs to %v", holders)
			}
		})
	}
}

// The state has data as unused that a move has taken elsewhere, and that its node has deleted since the state was saved.
func TestScanDropsTheObjectOfDeletedData(t *testing.T) {
	now := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	history := object.History("").Next(now, "a")
	leftover := object.PersistentVolumeSpec{Leftover: true, Was: "files-copy", Destroyed: now, Until: now.Add(time.Hour)}
	for name, tc := range map[string]struct {
		volume  string
		spec    object.PersistentVolumeSpec
		epoch   int // in which the data was handed over
		dropped bool
	}{
		"a leftover that was used again": {"files-left", leftover, 2, true},
		"the leftover of that move":      {"files-left", leftover, 1, true},
		"a leftover of a later version":  {"files-left", leftover, 0, false},
		"a found copy":                   {"files-found", object.PersistentVolumeSpec{Found: true}, 1, true},
		"data that awaits a declaration": {"files", object.PersistentVolumeSpec{Found: true}, 2, false},
	} {
		x := volumeOn("n1", tc.volume)
		x.Spec = tc.spec
		x.Spec.Node, x.Spec.Source = "n1", object.VolumeSource{ID: "default.files.0000000000", Epoch: 1}
		w := newCluster(t, x, &object.Uptime{Meta: object.Meta{Kind: object.KindUptime, Name: object.UptimeName}, Spec: object.UptimeSpec{History: history}})
		w.report(object.Report{Node: "n1"})
		w.report(object.Report{Node: "n1", Scanned: history, Found: []object.FoundVolume{{Source: object.VolumeSource{ID: x.Spec.Source.ID, Epoch: tc.epoch}, Moved: true, Gone: true}}})
		after, _ := state.Find[*object.PersistentVolume](w.store.Snapshot(), x.Ref())
		if dropped := after.Destroyed() && after.Spec.Until.IsZero(); dropped != tc.dropped {
			t.Errorf("%s: dropping the object is %t", name, dropped)
		}
	}
}
