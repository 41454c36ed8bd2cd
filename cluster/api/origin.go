package api

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// checkOrigin refuses a plan whose stack has been applied from another directory of the same name
// since the plan was made. A new plan finds out whether it is the same configuration.
func checkOrigin(v *state.Snapshot, p *object.Plan) error {
	if !planner.TakenSince(v, p) {
		return nil
	}
	e := object.Errorf(object.CodeStale, object.Ref{Kind: object.KindStack, Name: p.Stack}, "was applied from another directory or for another namespace since the plan was made")
	e.Hint = `Plan again. If two configurations share the name of their directories, give each a stack of its own: berth { stack = "NAME" }.`
	return e
}

// operationStacks returns the stacks of the workloads that an operation affects and the caller may read.
func operationStacks(v *state.Snapshot, may *rights.View, p *object.Plan) []string {
	if p.Operation == nil {
		return nil
	}
	refs := map[object.Ref]bool{}
	for _, r := range p.Operation.On {
		refs[r] = true
	}
	for i := range p.Forecast.Steps {
		refs[p.Forecast.Steps[i].Workload] = true
	}
	stacks := map[string]bool{}
	for r := range refs {
		if o, ok := v.Get(r); ok && r.Namespace != "" && o.Head().Stack != "" && may.Reads(o) {
			stacks[may.Trim(o).Head().Stack] = true
		}
	}
	delete(stacks, "") // of a pod that the caller knows only by its node
	return slices.Sorted(maps.Keys(stacks))
}
