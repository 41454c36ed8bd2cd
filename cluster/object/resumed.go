package object

import "time"

// Resumed returns an object of a saved state as it is to be when that is restored. What the masters
// conclude from the time that has passed begins again, for the saved state does not know what
// happened in it: a volume that was destroyed then may have been restored and written since, its
// tasks have been carried out, and a node that was lost may run its pods.
func Resumed(o Object, now time.Time) Object {
	switch x := o.(type) {
	case *PersistentVolume:
		if x.Spec.Task == nil && x.Spec.Until.IsZero() && !x.Moving() {
			return o
		}
		after := x.Clone().(*PersistentVolume)
		if t := x.Spec.Task; t != nil && t.Do == VolumePurge { // it may have begun, and continues when the node has reported
			after.Spec.Task = &VolumeTask{ID: t.ID, Do: t.Do, Asked: t.Asked}
			return after
		}
		// A refill is kept, because a node skips it if it has the data. Network storage may have been filled by another node.
		if !x.Refilling() || x.Spec.Source.Remote {
			after.Spec.Task = nil
		}
		if x.Moving() { // either copy may have the newest data by now, so neither is overwritten or deleted
			after.Spec.Move, after.Status.Copy = nil, nil
		}
		if !x.Spec.Until.IsZero() {
			after.Spec.Destroyed, after.Spec.Until = now.UTC(), now.UTC().Add(x.Spec.Until.Sub(x.Spec.Destroyed))
		}
		return after
	case *Node:
		if x.Status.Condition == NodeLost {
			after := x.Clone().(*Node)
			after.Status.Since = now.UTC()
			after.Status.SilentSince = time.Time{}
			return after
		}
	}
	return o
}
