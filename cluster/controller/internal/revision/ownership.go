package revision

import "github.com/berthdev/berth/cluster/object"

// changesOnlyOwnership reports whether a change does nothing but import, release or readdress its
// object. A move to another name does more: the members of a stateful set are replaced.
func changesOnlyOwnership(c *object.RevisionChange) bool {
	return c.Owns && c.From.IsZero() && c.To.IsZero()
}

// awaits reports whether the revision waits for the object of a change that it has written. It is not
// responsible for the health of an object that has left its stack, unless it has returned it as a revert,
// or of which it changes only the ownership.
func (a *reconciler) awaits(c *object.RevisionChange) bool {
	if c.Op == object.OpDelete {
		return true
	}
	o := a.get(c.Ref)
	return !changesOnlyOwnership(c) && (o == nil || o.Head().Stack == a.rev.Spec.Stack || c.Leaves != "" && o.Head().Stack == c.Leaves)
}

// restack gives the sets and pods of a workload that is released or imported its new stack.
func (a *reconciler) restack(owner object.Ref, stack string) {
	for _, o := range a.ownedOutside(owner, stack) {
		next := o.Clone()
		next.Head().Stack = stack
		a.Changes.Update(o, next)
	}
}

// ownedOutside returns the sets and pods of a workload that do not belong to a stack.
func (a *reconciler) ownedOutside(owner object.Ref, stack string) []object.Object {
	var out []object.Object
	for o := range a.State.Owned(owner) {
		if o.Head().Owner != owner || !o.Ref().Kind.HasPods() {
			continue
		}
		if o.Head().Stack != stack {
			out = append(out, o)
		}
		out = append(out, a.ownedOutside(o.Ref(), stack)...)
	}
	return out
}
