package controller

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

var backupRef = ref(object.KindBackup, "nightly")

// backedUpSet returns a cluster with three members, and a backup of their volumes.
func backedUpSet(t *testing.T, schedule string) *world {
	w := startedSet(t)
	for n := range state.All[*object.Node](w.view(), object.KindNode) {
		var c object.Changeset
		c.SetStatus(n, &object.NodeStatus{Condition: object.NodeReady, Attributes: map[string]string{object.FormatAttribute: strconv.Itoa(object.Format)}})
		w.apply(c)
	}
	b := &object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: backupRef.Namespace, Name: backupRef.Name}}
	object.SetDefaults(&b.Spec)
	b.Spec.Schedule, b.Spec.Volumes, b.Spec.Directory = schedule, []string{"*"}, &object.BackupDirectory{Path: "/backups"}
	w.put(b)
	w.runUntilIdle()
	return w
}

func (w *world) backup() *object.Backup {
	b, _ := state.Find[*object.Backup](w.view(), backupRef)
	return b
}

func (w *world) setBackupStatus(status object.BackupStatus) {
	c := object.Changeset{Author: "test"}
	c.SetStatus(w.backup(), &status)
	w.apply(c)
}

// doStep waits for a step that needs the store, and does it as the leader would.
func (w *world) doStep(step object.BackupStep) {
	w.t.Helper()
	w.until("the step "+string(step), func(*state.Snapshot) bool { run := w.backup().Status.Run; return run != nil && run.Step == step })
	w.setBackupStatus(w.backup().Status.AfterStep(object.BackupCopy{}, "", w.now))
}

// beginBackup requests a run, and opens its store.
func (w *world) beginBackup() {
	w.t.Helper()
	status := w.backup().Status
	status.Asked = &object.BackupRequest{ID: w.now.String()}
	w.setBackupStatus(status)
	w.doStep(object.BackupOpen)
}

// untilStoppedFor waits until the writer of a volume has been stopped for its backup.
func (w *world) untilStoppedFor(volume string) {
	w.t.Helper()
	w.until("the last changes are being saved", func(*state.Snapshot) bool {
		t := w.volume(volume).BackupTask()
		return t != nil && t.Granted && !t.Live
	})
}

func TestBackupStopsOneMemberAtATime(t *testing.T) {
	w := backedUpSet(t, "")
	early := map[string]bool{}
	w.watch = func(v *state.Snapshot) {
		if members := w.members(); strings.Count(members, ",")-strings.Count(members, "!") < 1 {
			t.Fatalf("two members are not ready: %s", members)
		}
		for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
			if task := x.BackupTask(); task != nil && task.Backup.Early {
				early[x.Name] = true
			} else if task != nil && (!early[x.Name] || task.Backup.Limit != w.backup().Spec.MaxStop || task.Backup.Copy.ID == "") {
				t.Fatalf("the writer of %s is stopped for more than its last changes: %+v", x.Name, task.Backup)
			}
		}
	}
	began := w.now
	w.beginBackup()
	w.untilStoppedFor("db-1-data")
	w.succeed()
	w.doStep(object.BackupFinish)
	if st := w.backup().Status; st.Run.Saved != 3 || !st.Good.Equal(began) || st.Failure != "" {
		t.Errorf("status: %+v, %+v", st, st.Run)
	}
	for x := range state.All[*object.PersistentVolume](w.view(), object.KindVolume) {
		if saved := x.Status.Backup; saved == nil || saved.ID != x.Spec.Task.ID || saved.Store != "/backups" || saved.Stopped.D() != copyTime {
			t.Errorf("%s has the backup %+v", x.Name, saved)
		}
	}
	w.waitForMembers(three)
	w.assertIdle()
}

func TestBackupOfASnapshotStopsNothing(t *testing.T) {
	w := backedUpSet(t, "")
	for x := range state.All[*object.PersistentVolume](w.view(), object.KindVolume) {
		var c object.Changeset
		c.SetStatus(x, &object.PersistentVolumeStatus{InUse: x.Status.InUse, Data: object.VolumeData{Live: true}})
		w.apply(c)
	}
	w.watch = func(*state.Snapshot) {
		if w.members() != three {
			t.Fatalf("members: %s", w.members())
		}
	}
	w.beginBackup()
	w.doStep(object.BackupFinish)
	if run := w.backup().Status.Run; run.Saved != 3 || run.Failed != 0 {
		t.Errorf("run: %+v", run)
	}
}

func TestBackupIsNotAttributedToAnotherStore(t *testing.T) {
	w := backedUpSet(t, "")
	w.beginBackup()
	w.untilStoppedFor("db-0-data")
	moved := w.backup().Clone().(*object.Backup)
	moved.Spec.Directory = &object.BackupDirectory{Path: "/elsewhere"}
	w.put(moved)
	w.succeed()
	w.doStep(object.BackupFinish)
	if saved, st := w.volume("db-0-data").Status.Backup, w.backup().Status; saved != nil || !strings.Contains(st.Failure, "has changed during the run") {
		t.Errorf("the volume has the backup %+v, and the run the failure %q", saved, st.Failure)
	}
	w.waitForMembers(three)
}

func TestBackupFailsForANameWithoutAVolume(t *testing.T) {
	w := backedUpSet(t, "")
	w.put(&object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "default", Name: "unused"}})
	edit(w, backupRef, func(b *object.Backup) {
		b.Spec.Volumes = []string{"db-0-dta", "default/db-1-data", "unused", "later-*"}
	})
	w.beginBackup()
	w.doStep(object.BackupFinish)
	if st := w.backup().Status; st.Run.Saved != 1 || st.Run.Failed != 1 || !st.Good.IsZero() || !strings.Contains(st.Failure, `"db-0-dta"`) {
		t.Errorf("status: %+v, %+v", st, st.Run)
	}
}

func TestBackupWaitsAnHourOnlyOnce(t *testing.T) {
	w := backedUpSet(t, "")
	for x := range state.All[*object.PersistentVolume](w.view(), object.KindVolume) {
		second := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "other", Name: x.Name}, Spec: object.PersistentVolumeSpec{Size: x.Spec.Size, Source: x.Spec.Source, Node: x.Spec.Node}}
		w.put(second)
	}
	w.beginBackup()
	w.passTime(time.Hour + 11*time.Minute)
	if run := w.backup().Status.Run; run.Step != object.BackupFinish || run.Failed != 3 {
		t.Errorf("run: %+v", run)
	}
}

func TestBackupKeepsItsSchedule(t *testing.T) {
	w := backedUpSet(t, "03:00")
	if w.passTime(2 * time.Hour); w.backup().Status.Run != nil {
		t.Fatal("a run has started before its time")
	}
	w.now = epoch.Add(3*24*time.Hour + 12*time.Hour) // no master has led for days
	w.succeed()
	w.doStep(object.BackupOpen)
	w.doStep(object.BackupFinish)
	made := w.backup().Status.Run.ID
	if w.passTime(14 * time.Hour); w.backup().Status.Run.ID != made {
		t.Fatal("more than one run has made up for the missed ones")
	}
	if w.passTime(time.Hour); !w.backup().Status.Run.Active() {
		t.Fatal("no run has started at its time")
	}
}

// Whatever ends a backup early, its writer starts again, and the other volumes are saved.
func TestBackupThatCannotFinishLeavesNoPodStopped(t *testing.T) {
	t.Run("the block is deleted", func(t *testing.T) {
		w := backedUpSet(t, "")
		w.beginBackup()
		w.untilStoppedFor("db-0-data")
		w.dead["n1"] = true // so that the task cannot end by itself
		var c object.Changeset
		c.Delete(w.backup())
		w.apply(c)
		if w.runUntilIdle(); w.volume("db-0-data").Spec.Task != nil {
			t.Fatal("the task has not been withdrawn")
		}
		w.dead["n1"] = false
		w.waitForMembers(three)
	})
	t.Run("the node is lost", func(t *testing.T) {
		w := backedUpSet(t, "")
		w.beginBackup()
		w.untilStoppedFor("db-2-data")
		w.setNodeLost("n3", true)
		w.doStep(object.BackupFinish)
		if st := w.backup().Status; st.Run.Saved != 2 || !st.Good.IsZero() || !strings.Contains(st.Failure, "db-2-data: its node n3 is unreachable") || w.volume("db-2-data").Status.Backup != nil {
			t.Errorf("status: %+v, %+v", st, st.Run)
		}
		w.setNodeLost("n3", false)
		w.waitForMembers(three)
		w.assertIdle()
	})
	t.Run("the pod could not start again", func(t *testing.T) {
		w := backedUpSet(t, "")
		edit(w, object.Ref{Kind: object.KindNode, Name: "n1"}, func(n *object.Node) { n.Spec.Taints = []object.Taint{{Key: "retired", Effect: "no_schedule"}} })
		created := w.pod("db-0").Created
		w.beginBackup()
		w.doStep(object.BackupFinish)
		if st := w.backup().Status; st.Run.Saved != 2 || !strings.Contains(st.Failure, "could not start again") || w.pod("db-0").Created != created {
			t.Errorf("status: %+v, %+v", st, st.Run)
		}
	})
}

// A dump is saved after its job has ended, and only if that has succeeded.
func TestBackupOfADump(t *testing.T) {
	for phase, want := range map[object.JobPhase]string{object.JobSucceeded: "", object.JobFailed: "did not succeed", object.JobRunning: "is still writing it"} {
		t.Run(string(phase), func(t *testing.T) {
			job := &object.Job{Meta: object.Meta{Kind: object.KindJob, Namespace: "default", Name: "dump"}, Spec: object.JobSpec{Manual: true, Pod: template("ok:1")}, Status: object.JobStatus{Phase: phase}}
			job.Spec.Pod.Containers[0].Mounts = []object.Mount{{Volume: "dumps", Path: "/dumps"}}
			job.Spec.Pod.Volumes = []object.Volume{{Name: "dumps", Volume: "dumps"}}
			dumps := &object.PersistentVolume{
				Meta: object.Meta{Kind: object.KindVolume, Namespace: "default", Name: "dumps"},
				Spec: object.PersistentVolumeSpec{Node: "n1", Source: object.VolumeSource{ID: "dumps"}}, Status: object.PersistentVolumeStatus{InUse: epoch, Data: object.VolumeData{Live: true}},
			}
			w := backedUpSet(t, "")
			w.refuse = func(c Controller, _ Result) bool { return c.Name() == "job" } // it keeps the given status
			w.put(job)
			w.put(dumps)
			edit(w, backupRef, func(b *object.Backup) { b.Spec.Volumes = []string{"dumps"} })
			w.beginBackup()
			w.passTime(time.Hour)
			w.doStep(object.BackupFinish)
			if failure, saved := w.backup().Status.Failure, w.volume("dumps").Status.Backup != nil; !strings.Contains(failure, want) || saved != (want == "") {
				t.Errorf("saved: %t, failure: %q", saved, failure)
			}
		})
	}
}
