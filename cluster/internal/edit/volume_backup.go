package edit

import (
	"regexp"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// copyID is the form of BackupCopy.ID, which becomes an argument of restic.
var copyID = regexp.MustCompile(`^[0-9a-f]{64}$`)

// restoreBackup sets the task of a volume for which a client asks for the data of a backup. A volume that has
// data gets it as a snapshot, which another task can restore. One that has none is refilled, and so is one whose
// node the same write removes.
func (ed Editor) restoreBackup(v *state.Snapshot, before, after *object.PersistentVolume, asked *object.VolumeTask, now time.Time) error {
	saved := asked.Backup.Copy
	if asked.Backup.Refill && saved.ID == "" && ed.Format >= object.RestorationSince && before.OnDisk() != "" && !before.Destroyed() && datasource.New(v, nil, now).MayHave(before) {
		after.Spec = datasource.Lose(v, before, now).Spec
		return nil
	}
	if asked.Backup.Refill && saved.ID == "" {
		lost, ok := before.FromBackup(now)
		if !ok || before.OnDisk() == "" {
			return object.Errorf(object.CodeInvalid, before.Ref(), "has no backup that could replace the data on a node's disk")
		}
		after.Spec, saved = lost.Spec, lost.Spec.Task.Backup.Copy
	}
	b := v.BackupWith(saved.Store, before.Namespace)
	switch {
	case b == nil:
		e := object.Errorf(object.CodeInvalid, before.Ref(), "cannot be restored: no backup of its namespace has the store %s", brief.Quote(saved.Store))
		e.Hint = "Declare a backup block with that store and its passphrase, and apply it first."
		return e
	case !copyID.MatchString(saved.ID) || saved.Volume.Kind != object.KindVolume || !b.Serves(saved.Volume.Namespace):
		return object.Errorf(object.CodeInvalid, before.Ref(), "cannot be restored: %s is not the ID of a volume's backup in that store", brief.Quote(saved.ID))
	case before.Destroyed():
		return object.Errorf(object.CodeInvalid, before.Ref(), "was destroyed")
	case datasource.HasReplicas(v, before):
		e := object.Errorf(object.CodeInvalid, before.Ref(), "belongs to a replicated set, whose members are restored together")
		e.Hint = "Use the client of the masters' release: " + object.RestoreCommand(before.Ref())
		return e
	case after.Spec.Node == "" || before.Refilling():
		after.Spec.Task = after.RefillTask(saved, now)
		if r := before.Spec.Restoration; r != nil {
			after.Spec.Restoration = &object.Restoration{Lost: r.Lost, Node: r.Node, Beside: r.Beside, Backup: &saved}
		}
		if before.AwaitsSource() {
			after.Spec.Source.Epoch, after.Spec.Source.Restored = before.Spec.Restoration.Lost.Epoch+1, now.UTC()
		}
		return nil
	}
	return setFetch(b, before, after, asked, now)
}

// Fetch adds the task that downloads a backup which the masters have chosen for a volume, and returns its ID.
func Fetch(v *state.Snapshot, c *object.Changeset, planned *plan.VolumeData) (string, error) {
	x, _ := state.Find[*object.PersistentVolume](v, planned.Volume)
	saved := planned.Backup
	after := x.Clone().(*object.PersistentVolume)
	asked := &object.VolumeTask{Do: object.VolumeFetch, Snapshot: plan.SnapshotOf(saved), Backup: &object.VolumeBackup{Copy: *saved}}
	if err := setFetch(v.BackupWith(saved.Store, x.Namespace), x, after, asked, c.Time); err != nil {
		return "", err
	}
	after.Spec.Task.Backup.Replay = planned.Replay
	c.Update(x, after)
	return after.Spec.Task.ID, nil
}

func setFetch(b *object.Backup, before, after *object.PersistentVolume, asked *object.VolumeTask, now time.Time) error {
	saved := asked.Backup.Copy
	switch {
	case before.Busy() && !yields(before, asked):
		return object.Errorf(object.CodeInvalid, before.Ref(), "cannot be restored now: its node is doing other work on its data")
	case asked.Do != object.VolumeFetch || !object.IsSnapshotName(asked.Snapshot):
		return object.Errorf(object.CodeInvalid, before.Ref(), "gets a backup by the task %s, which needs the name of a snapshot", object.VolumeFetch)
	}
	after.Spec.Fetched = &saved
	after.Spec.Task = &object.VolumeTask{
		ID: object.Digest([]string{saved.ID, asked.Snapshot, now.String()}), Do: object.VolumeFetch, Snapshot: asked.Snapshot, Asked: now, Live: true,
		Backup: &object.VolumeBackup{Backup: b.Ref(), Copy: saved},
	}
	return nil
}

// yields reports whether the unfinished task of a volume gives way to one that a client asks for. Transfers
// from and to a store can take hours, and an urgent restore must not wait for them.
func yields(x *object.PersistentVolume, asked *object.VolumeTask) bool {
	t := x.BackupTask()
	return t != nil && (t.Live || t.Backup.Refill && asked != nil && asked.Do == object.VolumeRestore)
}
