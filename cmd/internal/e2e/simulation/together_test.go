package simulation

import (
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/stacks"
	"github.com/berthdev/berth/cmd/internal/stacks/desired"
)

// applyAll plans and applies all stacks together. If that is refused, their authors take the latest edits back.
func (a actor) applyAll() bool {
	refused := a.counts["plan refused"]
	p := a.planProject("berth apply --all")
	accepted := a.commit(p)
	for _, c := range a.project.configs {
		for _, b := range c.blocks {
			b.broken = false
		}
		if last := a.accepted[c.stack]; accepted || p == nil && a.counts["plan refused"] == refused {
			a.accepted[c.stack] = c.clone()
		} else if last != nil {
			*c = *last.clone()
		}
	}
	return accepted
}

func (a actor) saveAll() bool {
	p := a.planProject(fmt.Sprintf("berth plan --all --out all-%d.plan", a.id))
	if p != nil {
		a.saved = append(a.saved, p)
	}
	return p != nil
}

// handOver moves a block to another stack, and applies all stacks together.
func (a actor) handOver() bool {
	to := oneOf(a.dice, a.project.configs...)
	b := a.pick(a.config.blocks, func(b *block) bool { return len(b.formers) == 0 })
	if b == nil || to == a.config || a.accepted[to.stack] == nil || a.accepted[a.config.stack] == nil {
		return false
	}
	a.config.drop(b)
	to.blocks = append(to.blocks, b)
	return a.applyAll()
}

func (a actor) destroyAll() bool {
	r, data := plan.Request{}, oneOf(a.dice, object.DataKeep, object.DataDestroy)
	for _, c := range a.project.configs {
		r.Stacks = append(r.Stacks, plan.Desired{Stack: c.stack, Destroy: true, Data: data})
	}
	return a.commit(a.plan(fmt.Sprintf("berth destroy --all --%s-data", data), fixed(r)))
}

// readOutput makes a stack read the output of another one, or stop reading it.
func (e editor) readOutput() *block {
	if from := oneOf(e.dice, e.project.configs...); from.stack < e.config.stack { // the order prevents cycles
		e.config.input, from.output = from.stack, max(from.output, 1)
	} else {
		e.config.input = ""
	}
	return &block{}
}

func (a actor) planProject(title string) *proposal {
	texts := map[string]files{}
	for _, c := range a.project.configs {
		texts[c.stack] = a.project.renderTogether(c, a.state())
	}
	return a.planTogether(title, texts)
}

// planTogether plans the configurations of several stacks, by their names, as berth plan --all does.
func (w *world) planTogether(title string, texts map[string]files) *proposal {
	names := slices.Sorted(maps.Keys(texts))
	for _, stack := range names {
		w.showFiles(stack, texts[stack])
	}
	return w.plan(title, func() (*plan.Request, error) {
		var all []stacks.Stack
		options := w.masters.options()
		for _, stack := range names {
			dir, err := w.masters.write(stack, texts[stack])
			if err != nil {
				return nil, err
			}
			all = append(all, stacks.Stack{Dir: dir, Name: stack, Options: options})
		}
		configs, found := stacks.Load(all)
		if found.HasErrors() {
			return nil, &object.Error{Code: object.CodeInvalid, Message: "the configurations have mistakes", Diagnostics: found}
		}
		r := &plan.Request{}
		for _, c := range configs {
			r.Stacks = append(r.Stacks, desired.Of(c))
		}
		return r, nil
	})
}

// usedOutputsExist holds when a fresh plan from configurations has been committed: it has not removed an output
// that another stack reads.
func usedOutputsExist(before, after *state.Snapshot) error {
	has := func(v *state.Snapshot, u object.OutputUse) bool {
		s, ok := state.Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: u.Stack})
		if ok {
			_, ok = s.Spec.Outputs[u.Name]
		}
		return ok
	}
	for s := range state.All[*object.Stack](after, object.KindStack) {
		for _, u := range s.Spec.Uses {
			if has(before, u) && !has(after, u) {
				return fmt.Errorf("the output %s is gone, and %s reads it", u, s.Name)
			}
		}
	}
	return nil
}

// movesKeepPods holds for an undisturbed apply: an object that only changes its stack keeps its pods, unless the
// plan restarts them for another reason.
func movesKeepPods(x *watch) error {
	for i := range x.plan.Changes {
		c := &x.plan.Changes[i]
		restarted := slices.ContainsFunc(x.plan.Effects.Restarts, func(r object.Restart) bool { return r.Workload == c.Ref }) ||
			slices.ContainsFunc(x.plan.Forecast.Preempted, func(p object.Preemption) bool { return p.Workload == c.Ref })
		restarted = restarted || c.Moved() && c.Ref.Kind == object.KindStatefulSet // its members get new names
		if c.Leaves() != "" && c.OnlyOwns() && !restarted && !x.troubled[c.Ref] && x.stopped[c.Ref]+x.started[c.Ref] > 0 {
			return fmt.Errorf("%s only moved from the stack %s, and %d of its pods stopped and %d started", c.Ref, c.Leaves(), x.stopped[c.Ref], x.started[c.Ref])
		}
	}
	return nil
}

// usesOf returns the outputs that the stacks of a plan have read, with the digests of their values.
func usesOf(p *object.Plan) (uses []object.OutputUse) {
	for _, part := range p.Parts() {
		uses = append(uses, part.Uses...)
	}
	return uses
}

// isBeingReturned reports whether the unfinished revert of another stack has yet to give an object back.
func isBeingReturned(v *state.Snapshot, ref object.Ref, to string) bool {
	for r := range state.All[*object.Revision](v, object.KindRevision) {
		returns := func(c object.RevisionChange) bool { return c.Ref == ref && c.Leaves == to }
		if r.Spec.Cause == object.CauseRevert && !r.Status.Phase.Final() && slices.ContainsFunc(r.Spec.Changes, returns) {
			return true
		}
	}
	return false
}

// isBeingTaken reports whether the running revision of another stack is replacing an object that it takes from a stack.
func isBeingTaken(v *state.Snapshot, ref object.Ref, from string) bool {
	for r := range state.All[*object.Revision](v, object.KindRevision) {
		takes := func(c *object.RevisionChange) bool {
			return c.Ref == ref && c.Leaves == from && c.Wave == r.Status.Wave
		}
		if r.Spec.Stack != from && r.Status.Phase == object.RevisionRunning && slices.ContainsFunc(r.Unwritten(), takes) {
			return true
		}
	}
	return false
}
