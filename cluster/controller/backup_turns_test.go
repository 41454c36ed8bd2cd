package controller

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestTwoBackupsDoNotStopTwoMembersAtOnce(t *testing.T) {
	w := backedUpSet(t, "")
	first, second := w.backup().Clone().(*object.Backup), &object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: backupRef.Namespace, Name: "second"}, Spec: w.backup().Spec}
	first.Spec.Volumes = []string{"db-0-data"}
	second.Spec.Volumes, second.Spec.Directory = []string{"db-1-data"}, &object.BackupDirectory{Path: "/second"}
	w.put(first)
	w.put(second)
	w.watch = func(*state.Snapshot) {
		if members := w.members(); strings.Count(members, ",")-strings.Count(members, "!") < 1 {
			t.Fatalf("two members are not ready: %s", members)
		}
	}
	var c object.Changeset
	for b := range state.All[*object.Backup](w.view(), object.KindBackup) {
		c.SetStatus(b, &object.BackupStatus{Run: &object.BackupRun{ID: b.Name, Step: object.BackupVolumes, Began: w.now}})
	}
	w.apply(c)
	w.passTime(2 * time.Minute)
	for _, name := range []string{"db-0-data", "db-1-data"} {
		if w.volume(name).Status.Backup == nil {
			t.Errorf("%s has no backup", name)
		}
	}
}

// Each run waits between its two passes, here for a rollout at a manual step. The other one must not make it begin again.
func TestTwoBackupsOfOneVolumeTakeTurns(t *testing.T) {
	w := backedUpSet(t, "")
	edit(w, backupRef, func(b *object.Backup) { b.Spec.Volumes = []string{"db-0-data"} })
	second := &object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: backupRef.Namespace, Name: "second"}, Spec: w.backup().Spec}
	second.Spec.Directory = &object.BackupDirectory{Path: "/second"}
	w.put(second)
	manual := func(s *object.StatefulSet) { s.Spec.Update.Steps = []object.MemberStep{{Members: 1, Manual: true}} }
	w.commit(one(db("ok:2", 3, manual)))
	w.passTime(time.Minute)
	var c object.Changeset
	for b := range state.All[*object.Backup](w.view(), object.KindBackup) {
		c.SetStatus(b, &object.BackupStatus{Run: &object.BackupRun{ID: b.Name, Step: object.BackupVolumes, Began: w.now}})
	}
	w.apply(c)
	w.passTime(30 * time.Minute)
	for b := range state.All[*object.Backup](w.view(), object.KindBackup) {
		if run := b.Status.Run; run.Step != object.BackupFinish || run.Saved != 1 {
			t.Errorf("the run of %s is %+v", b.Name, run)
		}
	}
}
