package commit

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// mayLeave reports whether a plan of one stack may take it out of a running sequence. The stack must have finished
// its part. A sequence that moves objects between its stacks, or changes a resource type, can be reverted only as a whole.
func mayLeave(v *state.Snapshot, r *object.Revision) bool {
	if !r.HasRolled() {
		return false
	}
	for other := range state.All[*object.Revision](v, object.KindRevision) {
		if other.Created == r.Created && slices.ContainsFunc(other.Spec.Changes, func(c object.RevisionChange) bool {
			return c.Leaves != "" || c.Ref.Kind == object.KindResourceType
		}) {
			return false
		}
	}
	return true
}

// checkPostponed refuses a plan that removes an object which a sequence keeps until its other stacks have rolled.
func checkPostponed(r *object.Revision, p *object.Plan) error {
	postponed := map[object.Ref]bool{}
	for _, c := range r.Unwritten() {
		postponed[c.Ref] = true
	}
	i := slices.IndexFunc(p.Changes, func(c object.PlannedChange) bool { return postponed[c.Ref] })
	if i < 0 {
		return nil
	}
	e := object.Errorf(object.CodeConflict, r.Ref(), "is being rolled out together with other stacks, which may use %s until they have rolled", p.Changes[i].Address)
	e.Revision, e.Hint = r.Ref(), "Apply only the fix, with --target and without --all. Or wait: berth rollout status --stack "+r.Spec.Stack
	return e
}
