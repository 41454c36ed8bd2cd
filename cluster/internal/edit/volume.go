package edit

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// completeVolume completes a volume that a client writes with what the masters know of it. Clients
// set its size and sharing, request tasks, and revert its destruction; they cannot set its node or
// its writer. was is nil for a new volume.
func (ed Editor) completeVolume(v *state.Snapshot, was, o object.Object, now time.Time) (object.Object, error) {
	x, ok := o.(*object.PersistentVolume)
	if !ok {
		return o, nil
	}
	after := x.Clone().(*object.PersistentVolume)
	before, ok := was.(*object.PersistentVolume)
	if !ok {
		after.Spec = object.PersistentVolumeSpec{Size: x.Spec.Size, Class: x.Spec.Class, Shared: x.Spec.Shared, Backup: x.Spec.Backup}
		return after, nil
	}
	if x.Spec.Size < before.Spec.Size && !v.CanLower(before, x.Spec.Size) {
		e := object.Errorf(object.CodeInvalid, x.Ref(), "has %s in the class %s, and volumes do not shrink", before.Spec.Size.Human(), object.ClassName(before.Spec.Class))
		e.Hint = "Declare a new volume and copy the data."
		return nil, e
	}
	if class := object.ClassName(x.Spec.Class); class != object.ClassName(before.Spec.Class) {
		e := object.Errorf(object.CodeInvalid, x.Ref(), "has the class %s, and only a move can change the class of a volume", object.ClassName(before.Spec.Class))
		e.Hint = "Run: " + object.MoveCommand(x.Ref()) + " --class " + brief.Quote(class)
		return nil, e
	}
	after.Spec = before.Spec
	after.Spec.Size, after.Spec.Shared = x.Spec.Size, x.Spec.Shared
	after.Spec.Backup = x.Spec.Backup
	if !before.Spec.Destroyed.IsZero() {
		if err := updateDestroyed(v, before, x, after, now); err != nil {
			return nil, err
		}
	}
	if t, has := x.Spec.Task, before.Spec.Task; t != nil && t.Backup != nil && (has == nil || has.ID != t.ID) {
		return after, ed.restoreBackup(v, before, after, t, now)
	}
	var err error
	if after.Spec.Move, err = updateMove(v, before, x.Spec.Move); err != nil {
		return nil, err
	}
	after.Spec.Task, err = ed.updateTask(v, before, x.Spec.Task, now)
	return after, err
}

// updateDestroyed applies a client's change to a destroyed volume: to restore it, or to delete its
// data earlier.
func updateDestroyed(v *state.Snapshot, before, x, after *object.PersistentVolume, now time.Time) error {
	if !x.Spec.Destroyed.IsZero() {
		if x.Spec.Until.Before(before.Spec.Until) && now.Before(before.Spec.Until) {
			after.Spec.Until = now.UTC()
			if before.Spec.Leftover { // data without a retain time is no source, and no restore keeps it
				after.Spec.Destroyed = after.Spec.Until
			}
		}
		return nil
	}
	if t := before.Spec.Task; t != nil && t.Do == object.VolumePurge {
		return object.Errorf(object.CodeInvalid, x.Ref(), "can no longer be restored: its data is being removed")
	}
	if y := v.Successor(before); y != nil {
		name := y.Ref()
		e := object.Errorf(object.CodeExists, x.Ref(), "cannot have its name back, since there is another %s", name.Address())
		e.Hint = fmt.Sprintf("To copy its data into that volume: berth volume snapshot -n %s %s --to FILE, and berth volume restore -n %s %s --from FILE.", x.Namespace, x.Name, x.Namespace, name.Name)
		return e
	}
	after.Spec.Destroyed, after.Spec.Until = time.Time{}, time.Time{}
	return nil
}

// allowOutageSince is the format that introduced VolumeTask.AllowOutage.
const allowOutageSince = 5

// updateTask returns the task of a volume after a client's write. A pending one can be withdrawn
// before its node begins; a snapshot also later, by forgetting it.
func (ed Editor) updateTask(v *state.Snapshot, before *object.PersistentVolume, asked *object.VolumeTask, at time.Time) (*object.VolumeTask, error) {
	now := before.Spec.Task
	refuse := func(format string, args ...any) (*object.VolumeTask, error) {
		return nil, object.Errorf(object.CodeInvalid, before.Ref(), format, args...)
	}
	if asked != nil && now != nil && asked.ID == now.ID {
		return now, nil
	}
	if now != nil && now.ID != before.Status.Data.Done {
		withdrawn := asked == nil && !now.Granted
		forgets := asked != nil && asked.Do == object.VolumeForget && now.Do == object.VolumeSnapshot && asked.Snapshot == now.Snapshot
		if !withdrawn && !forgets && !yields(before, asked) {
			return refuse("has a task already: %s, since %s", now.Do, now.Asked.UTC().Format("15:04:05 MST"))
		}
	}
	if asked == nil {
		return nil, nil
	}
	if before.Moving() && before.Spec.Move.Phase != object.MoveQueued {
		return nil, object.AlreadyMoving(before)
	}
	switch asked.Do {
	case object.VolumeSnapshot, object.VolumeRestore, object.VolumeForget:
	case object.VolumePurge:
		return refuse("is purged once it is destroyed; to free its space now, bring spec.until forward")
	default:
		return refuse("task %s: a volume can be asked for %s, %s or %s", brief.Quote(asked.Do), object.VolumeSnapshot, object.VolumeRestore, object.VolumeForget)
	}
	if !object.IsSnapshotName(asked.Snapshot) {
		return refuse("%s cannot be the name of a snapshot: lower-case letters, digits, hyphens and dots", brief.Quote(asked.Snapshot))
	}
	if before.Spec.Node == "" {
		return refuse("has no data yet: no pod has used it")
	}
	task := before.NewTask(asked.Do, asked.Snapshot)
	t := &task
	t.ID, t.Asked, t.Transient = asked.ID, at, asked.Transient && ed.Format >= object.FoundVolumesSince
	t.AllowOutage = asked.AllowOutage && ed.Format >= allowOutageSince
	if err := v.TaskRefusal(before, t); err != nil && asked.AllowOutage {
		return refuse("has pods that cannot be spared, and --allow-outage works only after all masters have been upgraded")
	} else if err != nil {
		return nil, err
	}
	if t.ID == "" || t.ID == before.Status.Data.Done {
		t.ID = object.Digest([]any{before.Ref(), before.Version, *t})
	}
	return t, nil
}

// updateMove returns the move of a volume after a client's write, which can only cancel it.
func updateMove(v *state.Snapshot, before *object.PersistentVolume, asked *object.VolumeMove) (*object.VolumeMove, error) {
	now := before.Spec.Move
	if !now.Active() || asked == nil || asked.ID != now.ID || !asked.Cancel || now.Cancel {
		return now, nil
	}
	if now.Phase == object.MoveReturning || v.HasStartedOnCopy(before) {
		e := object.Errorf(object.CodeInvalid, before.Ref(), "has been switched to its copy, which pods may have written, so its move cannot be cancelled any more")
		e.Hint = "The move returns to the old data by itself if the pods fail. Otherwise, move the volume back afterwards."
		return nil, e
	}
	cancelled := *now
	cancelled.Cancel = true
	return &cancelled, nil
}

// destroyVolume marks a volume as destroyed. It can be restored for as long as its class says.
func destroyVolume(v *state.Snapshot, c *object.Changeset, x *object.PersistentVolume) error {
	if !x.Spec.Destroyed.IsZero() {
		e := object.Errorf(object.CodeInvalid, x.Ref(), "was destroyed already, and can be restored until %s", x.Spec.Until.UTC().Format(time.RFC3339))
		e.Hint = fmt.Sprintf("To free its space now: berth volume purge -n %s %s", x.Namespace, x.Name)
		return e
	}
	retain := object.DefaultRetain
	if class, ok := state.Find[*object.VolumeClass](v, object.Ref{Kind: object.KindVolumeClass, Name: object.ClassName(x.Spec.Class)}); ok {
		retain = class.Spec.Retain
	}
	after := x.Clone().(*object.PersistentVolume)
	after.Stack, after.Address, after.After = "", "", nil
	after.Spec.Destroyed = c.Time
	after.Spec.Until = after.Spec.Destroyed.Add(retain.D())
	c.Update(x, after)
	return nil
}

// deleteNodeVolumes deletes the volumes that go with a node without a confirmation: those of daemon sets,
// and destroyed ones. deleted has the objects that the client deletes itself.
func deleteNodeVolumes(v *state.Snapshot, c *object.Changeset, node object.Ref, deleted map[object.Ref]bool) {
	for x := range v.VolumesOf(node) {
		if x.OnDisk() == node.Name && x.GoesWithNode() && !deleted[x.Ref()] {
			c.Delete(x)
		}
	}
}
