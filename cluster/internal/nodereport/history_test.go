package nodereport

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/internal/edit"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

func TestRestoreInPlaceBeginsAHistory(t *testing.T) {
	midnight := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		name, snapshot, trouble string
		queued, begins          bool
		afterLoss               string // the first character of the backup's ID
	}{
		{name: "a backup", snapshot: "backup-aaaaaaaa", begins: true, afterLoss: "a"},
		{name: "while a move is queued", snapshot: "backup-aaaaaaaa", queued: true, begins: true, afterLoss: "a"},
		{name: "a snapshot", snapshot: "monday", begins: true, afterLoss: "b"},
		{name: "a failure", snapshot: "backup-aaaaaaaa", trouble: "restore failed", afterLoss: "b"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			first := volumeOn("n1", "db")
			w := newCluster(t, first, &object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: "default", Name: "nightly"},
				Spec: object.BackupSpec{Volumes: []string{"*"}, Directory: &object.BackupDirectory{Path: "/store"}}})
			volume := func() *object.PersistentVolume { return w.get(first.Ref()).(*object.PersistentVolume) }
			saved := func(id string, hour time.Duration) object.BackupCopy {
				return object.BackupCopy{Store: "/store", ID: strings.Repeat(id, 64), Volume: first.Ref(), Time: midnight.Add(hour * time.Hour), Of: first.BackupVersion()}
			}
			good, corrupt := saved("a", 1), saved("b", 2)
			c := object.Changeset{Time: midnight.Add(3 * time.Hour)}
			if _, err := edit.Fetch(w.store.Snapshot(), &c, &plan.VolumeData{Volume: first.Ref(), Backup: &good}); err != nil {
				t.Fatal(err)
			}
			c.SetStatus(volume(), &object.PersistentVolumeStatus{Backup: &corrupt})
			w.propose(c)

			asked := volume().Clone().(*object.PersistentVolume)
			asked.Spec.Task = &object.VolumeTask{ID: "restore", Do: object.VolumeRestore, Snapshot: tc.snapshot, Granted: true}
			if tc.queued {
				to := object.VolumeLocation{Node: "n2", Source: object.VolumeSource{ID: "default.db.2", Origin: first.Spec.Source.ID, Epoch: 1}}
				asked.Spec.Move = &object.VolumeMove{Phase: object.MoveQueued, From: asked.Location(), To: to}
			}
			c = object.Changeset{}
			c.Update(volume(), asked)
			w.propose(c)
			var versions [2]object.DataVersion
			for i := range versions {
				w.report(object.Report{Node: "n1", Volumes: []object.VolumeReport{{Ref: first.Ref(), ID: first.Spec.Source.ID, Data: object.VolumeData{Done: "restore", Trouble: tc.trouble}}}})
				versions[i] = volume().BackupVersion()
			}
			if versions[0].Restored.IsZero() == tc.begins || versions[0] != versions[1] {
				t.Errorf("after each report, backups get the versions %+v", versions)
			}
			if m := volume().Spec.Move; m != nil && (m.From.Source.Version() != versions[0] || m.To.Source.Epoch <= versions[0].Epoch || m.To.Source.Restored != versions[0].Restored) {
				t.Errorf("the move leaves the history: %+v", m)
			}

			later := midnight.Add(48 * time.Hour)
			c = object.Changeset{}
			c.Update(volume(), datasource.Lose(w.store.Snapshot(), volume(), later))
			w.propose(c)
			sources := datasource.New(w.store.Snapshot(), datasource.Survey{"/store": {Copies: []object.BackupCopy{good, corrupt}}}, later)
			if p := datasource.Describe(sources.ChooseAll()...).Volumes[0]; p.From != plan.FromBackup || p.Backup.ID[:1] != tc.afterLoss || p.Waits != "" {
				t.Errorf("after the loss of its node, the plan is %+v with %+v", p, p.Backup)
			}
		})
	}
}
