package forecast

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
)

// endBackups ends the runs of backups in the fork. The simulation starts none, and its nodes save nothing, so a
// pod that a backup has stopped would never start again.
func (r *simulation) endBackups() {
	for b := range state.All[*object.Backup](r.fork.Snapshot(), object.KindBackup) {
		if b.Status.Run.Active() {
			setStatus(r, b, &object.BackupStatus{})
		}
	}
}

// backupsOf returns how volumes will be backed up: all those of the backups in a scope, and the new volumes
// that other backups cover.
func backupsOf(after *state.Snapshot, s scope, data []object.DataChange) (out []object.BackupForecast) {
	backups := slices.Collect(state.All[*object.Backup](after, object.KindBackup))
	created := map[object.Ref]bool{}
	for _, c := range data {
		created[c.Volume] = c.What == object.DataNew || c.What == object.DataImported
	}
	if !slices.ContainsFunc(backups, func(b *object.Backup) bool { return s[b.Ref()] || len(data) > 0 }) {
		return nil
	}
	mounters := overlay.State{Base: after}.Mounters()
	for x := range state.All[*object.PersistentVolume](after, object.KindVolume) {
		for _, b := range backups {
			if !s[b.Ref()] && !created[x.Ref()] || !b.Covers(x) {
				continue
			}
			f := object.BackupForecast{Backup: b.Ref(), Volume: x.Ref()}
			if f.Method, f.Writers = object.BackupMethodOf(asCreated(after, x), mounters(x)); f.Method == object.BackupByStop {
				if f.MaxStop = b.Spec.MaxStop; x.NewestBackup() != nil {
					f.Stopped = x.NewestBackup().Stopped
				}
			}
			out = append(out, f)
		}
	}
	return out
}

// asCreated returns a volume whose data its node has not measured yet with the file system that its class has there.
func asCreated(v *state.Snapshot, x *object.PersistentVolume) *object.PersistentVolume {
	n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: x.Spec.Node})
	if !ok || !x.Status.Data.Written.IsZero() || x.Spec.Source.Imported || !slices.Contains(n.Status.SnapshotClasses, object.ClassName(x.Spec.Class)) {
		return x
	}
	x = x.Clone().(*object.PersistentVolume)
	x.Status.Data.Live = true
	return x
}

// dataOnLostNodes returns the data that would be missed if the nodes of an operation were lost for good.
func dataOnLostNodes(v *state.Snapshot, o *object.Operation) (out []object.DataChange) {
	if o == nil || o.Name != object.OperationNodeLoss {
		return nil
	}
	for _, node := range o.On {
		for x := range v.VolumesOf(node) {
			if x.OnDisk() == node.Name && !x.GoesWithNode() {
				c := changeOf(x)
				c.What = object.DataKept
				out = append(out, c)
			}
		}
	}
	return out
}
