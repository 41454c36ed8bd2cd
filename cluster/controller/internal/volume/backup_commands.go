package volume

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// DeclaredBackup returns the backup block of a volume, or nil.
func DeclaredBackup(v *state.Snapshot, x *object.PersistentVolume) *object.VolumeBackupSpec {
	set, _ := v.Get(x.Spec.Of)
	return x.DeclaredBackup(set)
}

// CommandNode returns a node with a pod for the dump and load commands of a volume, or "". It prefers the node that
// is responsible for the volume, and can return another one only for network storage. A dump needs a ready pod.
func CommandNode(v *state.Snapshot, x *object.PersistentVolume, needsReady bool) (node string) {
	declared := DeclaredBackup(v, x)
	format := object.DeclaredBackupsSince
	if t := x.BackupTask(); t != nil {
		format = max(format, t.Backup.NodeFormat())
	}
	for _, p := range Writers(v, x) {
		n, bound := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
		capable := bound && n.Status.Condition != object.NodeLost && n.Format() >= format
		stays := !p.IsRun() && !p.Spec.Stop && !x.Replaces(p)
		switch {
		case !capable || !stays, needsReady && !p.Status.Ready:
		case declared.Dumps() && !hasContainer(v, p, x, declared):
		case n.Name == x.Spec.Node:
			return n.Name
		case x.Spec.Source.Remote && node == "":
			node = n.Name
		}
	}
	return node
}

func hasContainer(v *state.Snapshot, p *object.Pod, x *object.PersistentVolume, declared *object.VolumeBackupSpec) bool {
	t := v.Template(p)
	return t != nil && slices.ContainsFunc(p.Spec.Volumes, func(m object.PodVolume) bool {
		return m.Volume == x.Name && declared.ContainerIn(t, m.Name) != nil
	})
}

// prepareLoad gives the task that restores a dump the current backup block, and a node with a pod that can load it.
func (s *reconciler) prepareLoad() {
	task, backup := *s.spec.Task, *s.spec.Task.Backup
	backup.Declared = DeclaredBackup(s.State, s.x)
	task.Backup = &backup
	s.SetReason("%s gets the data of a dump", s.x.Name)
	s.spec.Task = &task
	// A node that has failed and has no pod cannot load the dump on its next attempt either.
	mayHandOver := !task.Granted || s.x.Refilling() && s.x.Status.Data.Trouble != ""
	if node := CommandNode(s.State, s.x, false); node != "" && mayHandOver {
		s.spec.Node = node
	}
}
