package state

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// VolumesStoppingForBackups returns the volumes whose writers a backup has stopped, or is about to stop.
func (v *Snapshot) VolumesStoppingForBackups() (volumes []*object.PersistentVolume) {
	for b := range All[*object.Backup](v, object.KindBackup) {
		if run := b.Status.Run; run.Active() {
			if x, ok := Find[*object.PersistentVolume](v, run.Volume); ok && x.StopsForBackup() && x.Spec.Task.ID == run.Task {
				volumes = append(volumes, x)
			}
		}
	}
	return volumes
}

// pausedBy returns the pods that the task of a volume lets their node pause, and that are still reported as ready.
func (v *Snapshot) pausedBy(x *object.PersistentVolume) (pods []*object.Pod) {
	if !x.HasTask() || !x.Spec.Task.Pause {
		return nil
	}
	for p := range v.PodsMounting(x.Ref()) {
		if p.Writes(x.Name) && p.Status.Ready && !p.Spec.Stop && !p.Terminal() {
			pods = append(pods, p)
		}
	}
	return pods
}

// Pausing reports whether a move or a backup is about to stop a pod, or a move waits for it to work on the copy.
func (v *Snapshot) Pausing(p *object.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(mount object.PodVolume) bool {
		x, ok := Find[*object.PersistentVolume](v, mount.Ref(p.Namespace))
		if !ok {
			return false
		}
		forMove := x.Spec.Move.Halts() || x.Spec.Move.Switched()
		forBackup := x.StopsForBackup() && !mount.ReadOnly
		return forMove || forBackup
	})
}
