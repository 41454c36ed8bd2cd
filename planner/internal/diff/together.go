package diff

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// together is what the stacks of one plan know of each other. The zero value is that of a single stack.
type together struct {
	declared     map[object.Ref]object.Object // by any stack of the plan
	arrivals     map[object.Ref]string        // objects that change their stack, with the one that takes them
	claims       map[string]string            // the stack that has each address, port or route after a plan that may pass them on
	deletesFirst map[string]bool              // for each stack, whether its deletions come before those of the present one
	moves        []plan.Move                  // of all stacks
	created      map[string][]*plan.Object    // the new workloads of all stacks, by the paths that they write
}

// Together returns the plan of each desired state, and the stacks that give objects to others. An object
// that one of the stacks has and another one declares moves to that one.
func Together(v *state.Snapshot, stacks []*plan.Desired, inSequence bool) (parts []object.Plan, givers map[string]bool, found object.Diagnostics) {
	t := together{declared: map[object.Ref]object.Object{}, arrivals: map[object.Ref]string{}, claims: map[string]string{}, deletesFirst: map[string]bool{}, created: map[string][]*plan.Object{}}
	for _, d := range stacks {
		t.deletesFirst[d.Stack], t.moves = inSequence && !d.Destroy, append(t.moves, d.Moves...)
	}
	for _, d := range stacks {
		for i := 0; i < len(d.Objects) && !d.Destroy; i++ {
			x := &d.Objects[i]
			ref := x.Object.Ref()
			if other := t.declared[ref]; other != nil && other.Head().Stack != d.Stack {
				found = append(found, ClaimedTwice(x, other.Head().Stack))
			}
			t.declared[ref] = x.Object
			_, exists := v.Get(ref)
			renames := func(m plan.Move) bool { _, found := v.Get(m.From); return m.To == ref && found }
			if template := object.TemplateOf(x.Object); template != nil && !exists && !slices.ContainsFunc(d.Moves, renames) {
				query.WrittenMounts(template, func(path string, _ *object.Volume) { t.created[path] = append(t.created[path], x) })
			}
		}
	}
	if found.HasErrors() {
		return nil, nil, found
	}
	givers = t.findArrivals(v, stacks)
	moved := t.afterMoves(v)
	for _, d := range stacks {
		x := newDiffer(moved, *d)
		x.together = t
		p, diags := x.plan()
		for i := range p.Changes {
			if c := &p.Changes[i]; t.arrivals[cmp.Or(c.From, c.Ref)] != "" && !c.Before.IsZero() {
				was, _ := v.Get(cmp.Or(c.From, c.Ref))
				if c.Before.Object = query.Plain(v.WithTemplate(was)); c.Moved() {
					c.Before.Object = object.Renamed(c.Before.Object, c.Ref)
				} else if c.Stack() != d.Stack {
					c.DeletedBy = d.Stack
				}
			}
		}
		parts, found = append(parts, p), append(found, diags...)
		t.deletesFirst[d.Stack] = inSequence && d.Destroy
	}
	return parts, givers, found
}

// findArrivals finds the objects that change their stack, and returns the stacks that they leave. An object goes to
// the stack that declares it. If none does, it goes to one that renames it or takes its data, ports or routes, so
// that one revision has both sides of that.
func (t together) findArrivals(v *state.Snapshot, stacks []*plan.Desired) (givers map[string]bool) {
	heirs, blocks := map[object.Ref]string{}, map[place]string{}
	isNew := func(r object.Ref) bool { _, exists := v.Get(r); return !exists }
	for _, d := range stacks {
		for _, m := range d.Moves {
			if t.declared[m.To] != nil && isNew(m.To) {
				heirs[m.From], blocks[place{m.From.Namespace, m.Previous}] = d.Stack, d.Stack
			}
		}
		for o := range v.Declared(state.OfStack(d.Stack)) { // a moved block means the stack's own object first
			if at := (place{o.Head().Namespace, o.Head().DeclaredAt()}); blocks[at] == d.Stack {
				delete(blocks, at)
			}
		}
		for _, m := range d.Imports {
			if x, ok := state.Find[*object.PersistentVolume](v, cmp.Or(m.From, m.Ref)); ok && !m.Empty {
				heirs[cmp.Or(x.Spec.Of, x.Ref())] = d.Stack
			}
		}
		// Released clients also ask for the other plans, and cannot carry PlannedChange.DeletedBy.
		for i := 0; i < len(d.Objects) && !d.Destroy && (d.Environment != "" || d.Cause == object.CauseRollback); i++ {
			for _, claim := range query.HeldBy(v, d.Objects[i].Object) {
				t.claims[claim] = d.Stack
			}
		}
	}
	givers = map[string]bool{}
	for _, d := range stacks {
		for o := range v.Declared(state.OfStack(d.Stack)) {
			heir := cmp.Or(heirs[o.Ref()], blocks[place{o.Head().Namespace, o.Head().DeclaredAt()}])
			for _, claim := range query.HeldBy(v, v.WithTemplate(o)) {
				heir = cmp.Or(heir, t.claims[claim])
			}
			if x := t.declared[o.Ref()]; x != nil {
				heir = x.Head().Stack
			} else if slices.ContainsFunc(d.Moves, func(m plan.Move) bool { return m.From == o.Ref() }) ||
				slices.ContainsFunc(d.Removals, func(r plan.Removal) bool { return r.Ref == o.Ref() && !r.Destroy }) {
				continue // its own stack keeps it running
			}
			if heir != "" && heir != d.Stack {
				t.arrivals[o.Ref()], givers[d.Stack] = heir, true
			}
		}
	}
	return givers
}

// ClaimedTwice returns the error for an object that another stack of the same plan declares, too.
func ClaimedTwice(x *plan.Object, other string) object.Diagnostic {
	return object.Diagnostic{Severity: object.SeverityError, Summary: "Claimed by two stacks", Address: x.Address, Range: x.Range,
		Detail: fmt.Sprintf("The stacks %s and %s both declare %s. Remove it from one of them, or give it another name or namespace.", other, x.Object.Head().Stack, x.Object.Ref())}
}

// afterMoves returns a state in which the objects that move, and their data, belong to their new stacks.
// Versions are unchanged.
func (t together) afterMoves(v *state.Snapshot) *state.Snapshot {
	if len(t.arrivals) == 0 {
		return v
	}
	var all []object.Object
	for _, k := range object.Kinds() {
		all = slices.AppendSeq(all, v.List(k.Kind))
	}
	for i, o := range all {
		top := v.WorkloadOf(o)
		volume, _ := o.(*object.PersistentVolume)
		if volume != nil && !volume.Spec.Of.IsZero() {
			top = volume.Spec.Of
		}
		if stack := t.arrivals[top]; stack != "" {
			if o = o.Clone(); o.Head().Stack != "" {
				o.Head().Stack = stack
			}
			if volume != nil {
				o.(*object.PersistentVolume).Spec.Stack = stack
			}
			all[i] = o
		}
	}
	return state.Load(v.Index(), all).Snapshot()
}
