package controller

import (
	"fmt"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestScheduledVerificationTriesEachVolume(t *testing.T) {
	w := backedUpSet(t, "")
	b := w.backup().Clone().(*object.Backup)
	b.Spec.VerifySchedule = "* * * * *"
	w.put(b)
	w.until("a verification is due", func(*state.Snapshot) bool { return !w.backup().Status.VerifyClock.Waits.IsZero() })
	status := w.backup().Status
	if status.Run != nil {
		t.Fatal("an empty store is verified")
	}
	status.Filled = w.now
	w.setBackupStatus(status)
	w.until("it has started", func(*state.Snapshot) bool { return w.backup().Status.Run.NeedsStore() })
	status = w.backup().Status
	run := *status.Run
	run.Step, status.Run = object.BackupTrial, &run
	w.setBackupStatus(status)
	w.watch = func(*state.Snapshot) {
		if w.members() != three {
			t.Fatalf("members: %s", w.members())
		}
	}
	for i, result := range []object.VolumeData{{Trouble: "trial failed: no key"}, {Saved: &object.BackupCopy{ID: "one"}}, {}} {
		name := fmt.Sprintf("db-%d-data", i)
		w.until("the trial of "+name, func(*state.Snapshot) bool {
			task := w.volume(name).BackupTask()
			return task != nil && task.Granted && task.Do == object.VolumeTrial
		})
		x := w.volume(name)
		result.Done = x.Spec.Task.ID
		var c object.Changeset
		c.SetStatus(x, &object.PersistentVolumeStatus{InUse: x.Status.InUse, Data: result})
		w.apply(c)
	}
	w.until("it has ended", func(*state.Snapshot) bool { return !w.backup().Status.Run.Active() })
	if st := w.backup().Status; st.Damage != "volume/default/db-0-data cannot be restored: no key" || !st.Verified.IsZero() || st.Run.Restored != 1 || len(st.Run.Warnings) != 1 {
		t.Errorf("status: %+v, %+v", st, st.Run)
	}
}
