package controller

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestBackupKeepsMajoritiesAndBudgets(t *testing.T) {
	for name, c := range map[string]struct {
		members, least, saved int
		lost, failure         string
	}{
		"three members":         {members: 3, least: 2, saved: 3},
		"one of three is lost":  {members: 3, lost: "n3", failure: "no majority"},
		"one of two is lost":    {members: 2, lost: "n2", saved: 1, failure: "unreachable"},
		"a single member":       {members: 1, saved: 1},
		"a budget without room": {members: 2, least: 2, failure: "disruption budget"},
	} {
		t.Run(name, func(t *testing.T) {
			w := backedUpSet(t, "")
			edit(w, w.set().Ref(), func(s *object.StatefulSet) { s.Spec.Replicas = db("ok:1", c.members).Spec.Replicas })
			if c.least > 0 {
				edit(w, w.set().Ref(), func(s *object.StatefulSet) {
					s.Spec.Budget = &object.DisruptionBudget{MinAvailable: &object.Amount{N: c.least}}
				})
			}
			edit(w, backupRef, func(b *object.Backup) { b.Spec.Volumes = []string{"db-0-data", "db-1-data", "db-2-data"}[:c.members] })
			if w.passTime(time.Minute); c.lost != "" {
				w.setNodeLost(c.lost, true)
			}
			created := w.pod("db-0").Created
			w.beginBackup()
			w.passTime(20 * time.Minute)
			w.doStep(object.BackupFinish)
			stops := 0
			for e := range state.All[*object.Event](w.view(), object.KindEvent) {
				if e.Spec.Reason == "backup_stop" {
					stops++
				}
			}
			if st := w.backup().Status; st.Run.Saved != c.saved || stops != c.saved || !strings.Contains(st.Failure, c.failure) || c.saved == 0 && w.pod("db-0").Created != created {
				t.Errorf("%d stops are recorded, and the run is %+v", stops, st.Run)
			}
		})
	}
}

// grantedPause returns a set with one pod to spare, whose first member is still ready although its node may pause it.
func grantedPause(t *testing.T) *world {
	w := backedUpSet(t, "")
	edit(w, w.set().Ref(), func(s *object.StatefulSet) {
		s.Spec.Budget = &object.DisruptionBudget{MinAvailable: &object.Amount{N: 2}}
	})
	n, _ := state.Find[*object.Node](w.view(), object.Ref{Kind: object.KindNode, Name: "n1"})
	status, c := n.Status, object.Changeset{}
	status.PausesPods = true
	c.SetStatus(n, &status)
	w.apply(c)
	w.watch = func(*state.Snapshot) { w.dead["n1"] = w.volume("db-0-data").StopsForBackup() }
	w.beginBackup()
	w.untilStoppedFor("db-0-data")
	if w.members() != three || !w.volume("db-0-data").Spec.Task.Pause {
		t.Fatalf("the stop is not left to the node: %s", w.members())
	}
	return w
}

func TestBackupPauseUsesTheBudget(t *testing.T) {
	w := grantedPause(t)
	drained := w.pod("db-1").Stopped("drained")
	drained.Spec.Disrupted = true
	var drain, grant object.Changeset
	drain.Update(w.pod("db-1"), drained)
	if err := w.try(drain); !object.IsCode(err, object.CodeConflict) {
		t.Errorf("a second member is stopped: %v", err)
	}
	second := w.volume("db-1-data").Clone().(*object.PersistentVolume)
	second.Spec.Task = w.volume("db-0-data").Spec.Task
	grant.Update(w.volume("db-1-data"), second)
	if err := w.try(grant); !object.IsCode(err, object.CodeConflict) {
		t.Errorf("a second member is paused: %v", err)
	}
}

func TestBackupPauseHoldsUpARollout(t *testing.T) {
	w := grantedPause(t)
	edit(w, w.set().Ref(), func(s *object.StatefulSet) { s.Spec.Pod = db("ok:2", 3).Spec.Pod })
	if w.passTime(10 * time.Second); w.members() != three {
		t.Errorf("members: %s", w.members())
	}
}
