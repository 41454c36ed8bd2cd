package revision

import "github.com/berthdev/berth/cluster/object"

// rename creates an object under its new name, and waveMoves.finish hands over what it owns. The status is
// copied, so a rollout continues. It returns false if there is no object left to rename; the volumes
// that a deleted one has left still get the new name.
func (a *reconciler) rename(c *object.RevisionChange, after object.Object) bool {
	was, exists := a.State.Get(c.From)
	if exists && !a.mayMove(was) {
		return false
	}
	a.moves.done = append(a.moves.done, move{c.From, c.Ref})
	if !exists {
		return false
	}
	object.KeepOperational(after, was)
	a.keepClasses(was, after)
	if old := a.moves.changeOf(c.From); old != nil {
		keepEdits(after, was, a.rev.Created, &object.RevisionChange{Before: old.Before, After: c.After})
	}
	if in, ok := after.(*object.Instance); ok { // a ciphertext is valid for one name only
		in.Spec.ControlledSecrets = c.After.Object.(*object.Instance).Spec.ControlledSecrets
	}
	if a.rev.Spec.Cause == object.CauseRevert {
		a.destroyUnusedVolumes(was, c)
		a.carryBack(was, c)
	}
	a.setRequests(c, was, after)
	object.CopyStatus(after, was)
	a.Changes.Create(after)
	a.SetReason("revision %s renames %s to %s", a.rev.Name, c.From, c.Ref.Name)
	return true
}
