package revision

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// leavesDestroyed reports whether the stack is destroyed once this revision is complete. That takes a
// destroy without targets, a restore to a time before the stack, or the return to a destroyed state.
func (a *reconciler) leavesDestroyed() bool {
	spec := &a.rev.Spec
	returns := spec.Target != 0 && spec.Target == a.stack.Status.Destroyed
	if spec.Cause != "destroy" && spec.Cause != object.CauseRestore && spec.Membership != object.MembershipEnds && !returns || len(spec.Outputs) > 0 {
		return false
	}
	ends := make(map[object.Ref]bool, len(spec.Changes)) // this changeset may be the one that deletes them
	for i := range spec.Changes {
		c := &spec.Changes[i]
		if !c.After.IsZero() && c.After.Head().Stack == spec.Stack {
			return false
		}
		ends[c.Ref] = true
	}
	for o := range a.State.Declared(state.OfStack(spec.Stack)) {
		if !ends[o.Ref()] {
			return false
		}
	}
	return true
}
