package datasource_test

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// A restore that counts as staged takes the files that the node has downloaded. Any other has to download the backup.
func TestRestoreTakesOnlyACompleteDownload(t *testing.T) {
	for name, tc := range map[string]struct {
		edit   func(*cluster, *object.PersistentVolume)
		staged bool
	}{
		"is complete":   {func(*cluster, *object.PersistentVolume) {}, true},
		"has failed":    {func(_ *cluster, x *object.PersistentVolume) { x.Status.Data.Trouble = "the store is unreachable" }, false},
		"is unfinished": {func(_ *cluster, x *object.PersistentVolume) { x.Status.Data.Done = "" }, false},
		"never began":   {func(_ *cluster, x *object.PersistentVolume) { x.Spec.Task = nil }, false},
		"was an upload": {func(_ *cluster, x *object.PersistentVolume) { x.Spec.Task.Do = object.VolumeBackUp }, false},
		"was a replay":  {func(_ *cluster, x *object.PersistentVolume) { x.Spec.Task.Backup.Replay = &object.Replay{To: at(5)} }, false},
		"has other data": {func(c *cluster, x *object.PersistentVolume) {
			x.Spec.Task.Backup.Copy = *c.saved("/hourly", 2, data(0, 0, 0))
		}, false},
	} {
		t.Run("the download "+name, func(t *testing.T) {
			c := newCluster(t, false)
			backup := c.saved("/nightly", 3, data(0, 0, 0))
			c.write(func(_ *state.Snapshot, changes *object.Changeset) {
				x := c.volume(0).Clone().(*object.PersistentVolume)
				x.Spec.Task = &object.VolumeTask{ID: "download", Do: object.VolumeFetch, Snapshot: plan.SnapshotOf(backup), Backup: &object.VolumeBackup{Copy: *backup}}
				x.Status.Data.Done = x.Spec.Task.ID
				tc.edit(c, x)
				changes.Update(c.volume(0), x)
				changes.SetStatus(c.volume(0), &x.Status)
			})
			c.saved("/nightly", 4, data(1, 0, 0))
			if err := c.request(plan.DataRequest{Set: true}); err != nil || c.outcome() != "at3 at4" {
				t.Fatalf("got %q and the error %v, want a restore of both members", c.outcome(), err)
			}
			if staged := c.volume(0).Spec.Task.Backup.Staged != nil; staged != tc.staged {
				t.Errorf("the restore takes the downloaded files: %t, want %t", staged, tc.staged)
			}
		})
	}
}
