package backup

import (
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/volume"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// declaredMethod returns the backup block by which a volume is saved now, or nil if it is saved like one without a
// block. That stops no pod either: a snapshot is better than a live copy, and a database that does not run has
// consistent files.
func (r *reconciler) declaredMethod(x *object.PersistentVolume) *object.VolumeBackupSpec {
	declared, atRest := volume.DeclaredBackup(r.State, x), r.hasOnlyRuns(x)
	if declared.Dumps() && atRest {
		return nil
	}
	if !declared.Dumps() && x.Status.Data.Live && !atRest {
		return nil
	}
	return declared
}

// obstacleToDeclared returns what keeps a volume from being saved as its backup block says.
func (r *reconciler) obstacleToDeclared(x *object.PersistentVolume, declared *object.VolumeBackupSpec) obstacle {
	n, _ := state.Find[*object.Node](r.State, object.Ref{Kind: object.KindNode, Name: x.Spec.Node})
	switch {
	case declared.Dumps() && volume.CommandNode(r.State, x, true) != "":
		return obstacle{}
	case n.Format() < object.DeclaredBackupsSince:
		return obstacle{why: "its node " + n.Name + " runs a release of Berth that does not know the backup block of volumes; upgrade it"}
	case declared.Dumps():
		return obstacle{why: "no ready pod has the container for its dump command", patience: healthWait}
	}
	return obstacle{}
}

// runsFormerDump reports whether the task of a volume has a dump command or a timeout that is no longer declared. A dump
// that hangs must not outlast its correction.
func (r *reconciler) runsFormerDump(x *object.PersistentVolume) bool {
	running, declared := x.Spec.Task.Backup.Declared, volume.DeclaredBackup(r.State, x)
	if !running.Dumps() {
		return false
	}
	return !declared.Dumps() || !slices.Equal(running.Dump, declared.Dump) || running.Timeout != declared.Timeout
}

// copiesFromOthers reports whether the pod of a volume relies on the first member of its set to create the data, and
// so cannot start alone on an empty volume.
func (r *reconciler) copiesFromOthers(x *object.PersistentVolume) bool {
	set, ok := state.Find[*object.StatefulSet](r.State, x.Spec.Of)
	return ok && set.Spec.Replicated && x.Spec.Member > 0
}

// budgetForbidsStop returns why the writers of a shared volume can never be stopped, or "". They all stop together, so
// neither waiting nor more pods would help.
func (r *reconciler) budgetForbidsStop(x *object.PersistentVolume) string {
	if !x.Spec.Shared {
		return ""
	}
	for _, p := range volume.Writers(r.State, x) {
		if b, limited := r.State.BudgetFor(p); limited && b.Least > 0 {
			return "all pods that write it would have to stop, which the disruption budget of " + b.Workload.Address() +
				" forbids; add backup { live = true } to the volume, or a backup block with dump and load for a database"
		}
	}
	return ""
}
