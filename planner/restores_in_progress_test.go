package planner

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestPlanKnowsOfARestore(t *testing.T) {
	for _, task := range []string{object.VolumeFetch, object.VolumeRestore} {
		t.Run(task, func(t *testing.T) { planDuringTask(t, task) })
	}
}

func planDuringTask(t *testing.T, task string) {
	c := newCluster(t, 2)
	c.deploy(request(database("db:1", 1)))
	volume := volumeOf(t, c, "db-0-data")
	restoring := volume.Clone().(*object.PersistentVolume)
	restoring.Spec.Task = &object.VolumeTask{ID: "restore", Do: task, Live: task == object.VolumeFetch, Backup: &object.VolumeBackup{}, Snapshot: "night", Asked: c.now}
	var x object.Changeset
	x.Update(volume, restoring)
	if _, err := c.store.Apply(c.store.Snapshot().Index()+1, x); err != nil {
		t.Fatal(err)
	}
	for _, inProgress := range []bool{true, false} {
		p := c.make(request(database("db:1", 1), migrateJob("migrate:1")))
		healthy, _ := object.Healthy(volumeOf(t, c, "db-0-data"))
		if hasWarning(p, "Restore in progress") != inProgress || healthy == inProgress {
			t.Errorf("in progress: %t, berth wait returns: %t, warnings: %v", inProgress, healthy, p.Warnings)
		}
		editStatuses(c, object.KindVolume, func(x *object.PersistentVolume) { x.Status.Data.Done = "restore" })
	}
}
