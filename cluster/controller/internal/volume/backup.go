package volume

import (
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// backupKeys returns the volumes whose tasks depend on a backup that has changed.
func backupKeys(v *state.Snapshot, e state.Event) (keys []object.Ref) {
	before, _ := e.Before.(*object.Backup)
	after, _ := e.After.(*object.Backup)
	if before != nil && after != nil && before.Version == after.Version {
		if run := before.Status.Run; run.Active() && !run.Volume.IsZero() {
			keys = append(keys, run.Volume)
		}
		return keys
	}
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		if x.BackupTask() != nil {
			keys = append(keys, x.Ref())
		}
	}
	return keys
}

// followBackup keeps an unfinished task in line with the backup whose store it needs. Saving ends when no run
// waits for it any more, so that no pod stays stopped. A refill starts once a backup leads to its store.
func (s *reconciler) followBackup() {
	t := s.x.BackupTask()
	switch {
	case t == nil || s.spec.Task != t || s.x.AwaitsSource():
	case t.Do == object.VolumeBackUp, t.Do == object.VolumeTrial:
		if b, ok := state.Find[*object.Backup](s.State, t.Backup.Backup); !ok || !b.Status.Run.Active() || b.Status.Run.Task != t.ID || b.Status.Run.Volume != s.x.Ref() {
			s.SetReason("no backup waits for %s", s.x.Name)
			s.spec.Task = nil
		}
	case t.Do == object.VolumeFetch && t.Backup.NeedsPod() && !t.Granted:
		s.prepareLoad()
	case t.Backup.Refill:
		lacksPod := false
		if t.Backup.NeedsPod() {
			s.prepareLoad()
			s.WakeIn(reconcile.RetryDelay) // to notice a pod, or a corrected load command
			lacksPod = s.spec.Source.Remote && CommandNode(s.State, s.x, false) == ""
		}
		if b := s.State.BackupWith(t.Backup.Copy.Store, s.x.Namespace); b != nil && !lacksPod {
			task, backup := *s.spec.Task, *s.spec.Task.Backup
			task.Backup, task.Granted, backup.Backup = &backup, true, b.Ref()
			s.SetReason("%s is restored from %s", s.x.Name, b.Ref())
			s.spec.Task = &task
		}
		s.followOtherName()
	}
}

// followOtherName gives a volume that waits for its refill the node that refills the same data under another name.
func (s *reconciler) followOtherName() {
	if s.spec.Node != "" {
		return
	}
	for _, y := range s.State.NamesOfData(s.x) {
		if y.Spec.Node != "" {
			s.SetReason("%s has the data of %s", s.x.Name, y.Ref())
			s.spec.Node = y.Spec.Node
		}
	}
}

// otherNameKeys returns the other names of a volume that has just got the node for its refill.
func otherNameKeys(v *state.Snapshot, e state.Event) (keys []object.Ref) {
	before, _ := e.Before.(*object.PersistentVolume)
	x, _ := e.After.(*object.PersistentVolume)
	if x != nil && before == nil && !x.Spec.From.IsZero() {
		return movingKeys(v, e) // a move of the data under its former name has to end before a pod writes it
	}
	if x != nil && before != nil && before.Spec.Node != x.Spec.Node && (x.Refilling() || x.Spec.Restoration != nil) {
		for _, y := range v.NamesOfData(x)[1:] {
			keys = append(keys, y.Ref())
		}
	}
	return keys
}

// inheritBackup gives a volume the newest backup of the one whose data it has taken over.
func (s *reconciler) inheritBackup() (written bool) {
	old, ok := state.Find[*object.PersistentVolume](s.State, s.spec.From)
	if !ok || old.Status.Backup == nil || s.x.Status.Backup != nil || old.Spec.Source.ID != s.spec.Source.ID {
		return false
	}
	after := s.x.Clone().(*object.PersistentVolume)
	after.Status.Backup = old.Status.Backup
	s.SetReason("%s has the data of %s", s.x.Name, s.spec.From)
	s.Changes.UpdateStatus(s.x, after)
	return true
}

// followRestoration stops the pods that have data which a restore has replaced.
func (s *reconciler) followRestoration() {
	if s.spec.Restoration == nil {
		return
	}
	for p := range s.State.PodsMounting(s.x.Ref()) {
		if s.x.Replaces(p) {
			s.SetReason("%s is restored", s.x.Name)
			s.StopPod(p, s.x.Ref().Address()+" gets other data", spare.AcceptedOutage)
		}
	}
	s.followOtherName()
}

// joinReplicas lets the new volume of a replicated set continue the history of the members that have data.
func (s *reconciler) joinReplicas() {
	if set, ok := state.Find[*object.StatefulSet](s.State, s.spec.Of); ok && set.Spec.Replicated {
		for y := range s.State.VolumesOf(set.Ref()) {
			if y.Spec.As == s.spec.As && y.Spec.Member != s.spec.Member && y.Spec.Member < set.Replicas() && !y.Destroyed() && HasData(s.State, y) {
				s.spec.Source.Rejoin, s.spec.Source.Restored = true, y.Spec.Source.Restored
			}
		}
	}
}

// isBeingReplaced reports whether the volume that has left this data behind, or another one of its set, still lacks data.
func (s *reconciler) isBeingReplaced() bool {
	lacks := func(y *object.PersistentVolume) bool { return !y.Destroyed() && (y.Refilling() || y.Rejoining()) }
	for x := range state.All[*object.PersistentVolume](s.State, object.KindVolume) {
		if x.Spec.Source.DataID() == s.spec.Source.DataID() && (lacks(x) || x.Spec.Of.Kind == object.KindStatefulSet && slices.ContainsFunc(slices.Collect(s.State.VolumesOf(x.Spec.Of)), lacks)) {
			return true
		}
	}
	return false
}
