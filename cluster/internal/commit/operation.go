package commit

import (
	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// operationChanges returns the changes of an operation as policies see them. The changeset of a move only
// starts it, and policies do not apply to the controller that carries it out. So they see the result now: the
// volume has its new class, and so has the template of its stateful set.
func operationChanges(v *state.Snapshot, c *object.Changeset) []object.PlannedChange {
	changes := plannedChanges(v, c)
	var sets []object.PlannedChange
	for i := range changes {
		x, ok := changes[i].After.Object.(*object.PersistentVolume)
		if !ok || !x.Moving() || x.Spec.Move.To.Class == x.Spec.Class {
			continue
		}
		moved := x.Clone().(*object.PersistentVolume)
		moved.Spec.Class = x.Spec.Move.To.Class
		changes[i].After.Object = moved
		if set, ok := state.Find[*object.StatefulSet](v, x.Spec.Of); ok {
			if after, differs := set.WithClassOf(moved); differs {
				sets = append(sets, object.PlannedChange{Ref: set.Ref(), Address: set.Ref().Address(), Actions: []string{object.ActionUpdate}, Wave: 1,
					Before: object.Any{Object: set}, After: object.Any{Object: after}})
			}
		}
	}
	return append(changes, sets...)
}

// readableChanges returns the changes of an operation that a client may read, in the form in which plans have changes.
func readableChanges(r caller.Reader, changes []object.PlannedChange) (out []object.PlannedChange) {
	show := func(side object.Any) object.Any {
		shown := object.WithoutSealed(r.Present(side.Object)).Clone()
		object.Bare(shown)
		return object.Any{Object: shown}
	}
	for _, c := range changes {
		if r.May.Reads(c.Before.Object) { // operations only update objects
			c.Before, c.After = show(c.Before), show(c.After)
			out = append(out, c)
		}
	}
	return out
}
