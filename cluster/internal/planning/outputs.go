package planning

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// mayUse refuses a request whose configurations have read or looked for outputs that its author may not see.
func mayUse(r caller.Reader, req *plan.Request) error {
	var sent []string
	for _, d := range req.Configured() {
		sent = append(sent, d.Stack)
	}
	for _, d := range req.Configured() {
		if err := mayReadOutputs(r, sent, d.Uses, d.MissingOutputs); err != nil {
			return err
		}
	}
	return nil
}

// mayUseInPlan is mayUse for a plan that has not come from configurations.
func mayUseInPlan(r caller.Reader, p *object.Plan) error {
	var uses []object.OutputUse
	for _, part := range p.Parts() {
		uses = append(uses, part.Uses...)
	}
	read := slices.DeleteFunc(uses, func(u object.OutputUse) bool { return u.Digest == "" })
	return mayReadOutputs(r, slices.Concat(p.Stacks(), p.Unchanged), read, p.MissingOutputs)
}

// mayReadOutputs refuses references to hidden outputs. A plan would confirm guesses of their names and values, and a
// fallback in try would give each author another plan. The planned stacks need not exist yet.
func mayReadOutputs(r caller.Reader, planned []string, uses []object.OutputUse, missing []object.MissingOutput) error {
	var stacks []string
	for _, u := range uses {
		stacks = append(stacks, u.Stack)
	}
	for _, m := range missing {
		stacks = append(stacks, m.Stack)
	}
	for _, name := range stacks {
		s, ok := r.State.Get(object.Ref{Kind: object.KindStack, Name: name})
		if ok && !r.May.ReadsOutputs(s) || !ok && !r.May.All() && !slices.Contains(planned, name) {
			return r.May.RefuseOutputs(brief.Quote(name))
		}
	}
	return nil
}

// leaveOutputs keeps a plan from showing or changing the outputs of stacks that its author sees only in part, like
// their hidden objects. What a configuration sets stays in the plan, so that it is refused.
func leaveOutputs(r caller.Reader, p *object.Plan) {
	leave := func(part *object.StackPart) {
		undoesOwnPart := p.Cause == "undo" && !r.May.Reader() && r.May.WriteStack(part.Stack) != nil
		if r.May.ReadsWholeStack(part.Stack) && !undoesOwnPart {
			return
		}
		part.Outputs = maps.Clone(part.Outputs)
		maps.DeleteFunc(part.Outputs, func(name string, _ object.Output) bool {
			_, changes := part.OutputChanges[name]
			return !changes || part.Target != 0
		})
		maps.DeleteFunc(part.OutputChanges, func(name string, _ object.OutputChange) bool {
			_, set := part.Outputs[name]
			return !set
		})
		if len(part.Outputs) == 0 {
			part.Outputs, part.OutputChanges = nil, nil
		}
		part.Uses, _ = (&object.Plan{Uses: part.Uses, UsedBefore: part.UsedBefore}).UseChanges()
		part.UsedBefore = nil
	}
	first, others := p.Part(), p.Then
	leave(&first)
	p.Outputs, p.OutputChanges, p.Uses, p.UsedBefore = first.Outputs, first.OutputChanges, first.Uses, first.UsedBefore
	if p.Restore != nil {
		others = p.Restore.Stacks
	}
	for i := range others {
		leave(&others[i])
	}
}

// keepOutputTypes prevents a plan from changing only the types of outputs if its client cannot state them, or
// some master cannot store them.
func (s *Service) keepOutputTypes(r caller.Reader, req *plan.Request) {
	if min(s.Format, r.Who.Format) >= object.OutputTypesSince {
		return
	}
	for _, d := range req.Desires() {
		var stored map[string]object.Output // as visible returns them
		if stack, ok := state.Find[*object.Stack](r.State, object.Ref{Kind: object.KindStack, Name: d.Stack}); ok && r.May.All() {
			stored = stack.Spec.Outputs
		}
		for name, o := range d.Outputs {
			o.Type = stored[name].Type
			d.Outputs[name] = o
		}
	}
}
