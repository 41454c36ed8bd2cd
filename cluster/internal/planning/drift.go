package planning

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// driftOfPlan returns the fields and objects of a plan's stacks that were changed outside of them.
func driftOfPlan(v *state.Snapshot, p *object.Plan) []object.Drift {
	var out []object.Drift
	for _, part := range p.Parts() {
		out = append(out, driftOf(v, part)...)
	}
	return out
}

func driftOf(v *state.Snapshot, p *object.Plan) []object.Drift {
	var edited []object.Object
	for o := range v.Declared(state.OfStack(p.Stack)) {
		if len(o.Head().Edits) > 0 {
			edited = append(edited, o)
		}
	}
	all := slices.Collect(state.All[*object.Revision](v, object.KindRevision, state.OfStack(p.Stack)))
	slices.SortFunc(all, func(a, b *object.Revision) int { return b.Spec.Number - a.Spec.Number })
	newest := p.Time
	if len(all) > 0 {
		newest = all[0].Spec.Time
	}
	back := slices.DeleteFunc(object.SinceWholeApply(all), func(rev *object.Revision) bool {
		return rev.Spec.Cause != "rollback" && rev.Spec.Cause != "undo" && rev.Spec.Cause != object.CauseRestore
	})
	var deleted []object.Drift
	if stack, ok := state.Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: p.Stack}); ok {
		deleted = stack.Spec.Deleted
	}
	return p.Drifted(edited, deleted, newest, back)
}
