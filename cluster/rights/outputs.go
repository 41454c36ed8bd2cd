package rights

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// This file has the rules for outputs. An output can be computed from any object of its stack, and other teams
// rely on it, so reading or changing it needs that right on the whole stack.

func stackRef(name string) object.Ref { return object.Ref{Kind: object.KindStack, Name: name} }

// contents returns the objects of a stack, including those that its newest revision has yet to write.
func (x *View) contents(stack string) []object.Object {
	all := slices.Collect(x.v.Declared(state.OfStack(stack)))
	if rev, ok := x.v.NewestRevision(stack); ok && rev.Status.Phase != object.RevisionHealthy {
		for _, c := range rev.Unwritten() {
			if !c.After.IsZero() {
				all = append(all, c.After.Object)
			}
		}
	}
	return all
}

// extent returns what the rights on a whole stack refer to: its objects or, if it has none, its scope, or else
// the objects that it once had. Without any of them, it is the whole cluster.
func (x *View) extent(s *object.Stack) (objects []object.Object, scope []object.Right) {
	if objects = x.contents(s.Name); len(objects) > 0 {
		return objects, nil
	}
	if len(s.Spec.Scope) > 0 {
		return nil, s.Spec.Scope
	}
	for rev := range state.All[*object.Revision](x.v, object.KindRevision, state.OfStack(s.Name)) {
		for _, c := range rev.Spec.Changes {
			if o := cmp.Or(c.After.Object, c.Before.Object); o != nil {
				objects = append(objects, o)
			}
		}
	}
	if len(objects) == 0 {
		scope = []object.Right{{May: object.MayWrite}}
	}
	return objects, scope
}

func (x *View) readsScope(scope []object.Right) bool {
	return !slices.ContainsFunc(scope, func(r object.Right) bool { r.May = object.MayRead; return !x.has(r) })
}

// isVacant reports whether nothing but the history is left of a stack.
func (x *View) isVacant(s *object.Stack) bool {
	return len(s.Spec.Outputs) == 0 && len(x.contents(s.Name)) == 0
}

// isShared reports whether a grant lets the identity read the outputs of a stack.
func (x *View) isShared(stack string) bool {
	return slices.ContainsFunc(x.held.all, func(g *object.Grant) bool {
		return slices.ContainsFunc(g.Spec.Outputs, func(pattern string) bool { return fits(pattern, stack) }) && !g.Spec.Ended(x.now)
	})
}

// ReadsOutputs reports whether the identity may see which outputs a stack has, and their values.
func (x *View) ReadsOutputs(stack object.Object) bool {
	s, ok := stack.(*object.Stack)
	return ok && (x.sees || x.isShared(s.Name) || s.Spec.Revision >= x.wholeSince(s.Name))
}

// ReadsWholeStack reports whether nothing of a stack is hidden from the identity. That is so if it does not exist.
func (x *View) ReadsWholeStack(name string) bool {
	_, exists := x.v.Get(stackRef(name))
	return x.sees || !exists || x.wholeSince(name) != math.MaxInt
}

// wholeSince returns the number of the revision since which the identity can read all of a stack, or math.MaxInt.
func (x *View) wholeSince(stack string) int {
	since, known := x.whole[stack]
	if !known {
		if x.whole == nil {
			x.whole = map[string]int{}
		}
		since = x.findWholeSince(stack)
		x.whole[stack] = since
	}
	return since
}

func (x *View) findWholeSince(stack string) (since int) {
	s, ok := state.Find[*object.Stack](x.v, stackRef(stack))
	if !ok {
		return math.MaxInt
	}
	objects, scope := x.extent(s)
	if !x.readsScope(scope) || slices.ContainsFunc(objects, func(o object.Object) bool { return !x.readsOfStack(o) }) {
		if x.isVacant(s) && x.ReadsStack(stack) {
			return s.Spec.Revision
		}
		return math.MaxInt
	}
	for rev := range state.All[*object.Revision](x.v, object.KindRevision, state.OfStack(stack)) {
		for _, c := range rev.Spec.Changes {
			switch {
			case x.readsChange(c):
			case c.Op == object.OpDelete:
				since = max(since, rev.Spec.Number)
			default:
				since = max(since, rev.Spec.Number+1)
			}
		}
	}
	return min(since, s.Spec.Revision)
}

// trimOutputs removes from a stack or revision the outputs that the identity may not read, and the names of those
// that the stack uses.
func (x *View) trimOutputs(o object.Object) object.Object {
	switch o := o.(type) {
	case *object.Stack:
		if o.Spec.Revision < x.wholeSince(o.Name) {
			n := *o
			if n.Spec.Uses = nil; !x.isShared(o.Name) {
				n.Spec.Outputs, n.Status.OutputsHidden = nil, true
			}
			return &n
		}
	case *object.Revision:
		if len(o.Spec.Outputs)+len(o.Spec.Uses) > 0 && o.Spec.Number < x.wholeSince(o.Spec.Stack) {
			n := *o
			if n.Spec.Uses = nil; !x.isShared(o.Spec.Stack) {
				n.Spec.Outputs = nil
			}
			return &n
		}
	}
	return o
}

// RefuseOutputs returns the error for reading outputs that are hidden. It is the same whether they exist or not.
func (x *View) RefuseOutputs(stack string) error {
	return &Refusal{&object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("not allowed: %s may not read the outputs of the stack %s", x.Name(), stack),
		Hint: fmt.Sprintf("An administrator can share them by adding outputs = [%q] to one of your grants.", stack)}}
}

// WriteStack returns the missing right to write all of a stack, which a change of its outputs needs.
func (x *View) WriteStack(name string) *Missing {
	const verb, because = "change the outputs of", "only a writer of the whole stack can change them"
	s, ok := state.Find[*object.Stack](x.v, stackRef(name))
	if x.all || !ok {
		return nil
	}
	objects, scope := x.extent(s)
	needed := slices.Clone(scope)
	for _, o := range objects {
		g, isGrant := o.(*object.Grant)
		switch r := o.Ref(); {
		case !x.readsOfStack(o): // the error must not reveal its kind or namespace
			needed = append(needed, object.Right{May: object.MayWrite})
		case isGrant:
			if right, more := exceeds(x.held.all, g, x.now); more {
				return x.missing(s.Ref(), verb, right, because, Decision{})
			}
		case x.mayServeItself(r):
			needed = append(needed, object.Right{May: object.MayWrite, Kind: r.Kind, Namespace: r.Name})
		default:
			needed = append(needed, x.change(cmp.Or(o.Head().Instance, r)))
		}
	}
	for _, right := range needed {
		if m := x.Need(s.Ref(), verb, right, because); m != nil {
			return m
		}
	}
	return nil
}

// WriteOutputs returns the missing rights for what a plan does to outputs. Adding the first objects to a stack
// that has outputs counts as a change of them, because these objects would decide about the rights from then on.
func (x *View) WriteOutputs(p *object.Plan) (out []*Missing) {
	if x.all {
		return nil
	}
	for _, part := range p.Parts() {
		s, ok := state.Find[*object.Stack](x.v, stackRef(part.Stack))
		if !ok || x.isVacant(s) && len(part.Changes) > 0 { // Write checks all that the stack will have
			continue
		}
		if !changesOutputs(s, part) && (len(s.Spec.Outputs) == 0 || len(x.contents(s.Name)) > 0) {
			continue
		}
		if m := x.WriteStack(s.Name); m != nil {
			out = append(out, m)
		}
	}
	return out
}

// changesOutputs reports whether the plan of a stack changes its outputs, or only their descriptions.
func changesOutputs(s *object.Stack, part *object.Plan) bool {
	for name, o := range part.Outputs {
		if now, ok := s.Spec.Outputs[name]; ok && now.Description != o.Description {
			return true
		}
	}
	return len(part.OutputChanges) > 0
}

// Scope returns the scope of a stack after the identity has applied a plan; see object.StackSpec. namespace is the
// default one of the stack's configuration.
func (x *View) Scope(s *object.Stack, namespace string, changes []object.PlannedChange) []object.Right {
	if x.all && len(s.Spec.Scope) == 0 {
		return nil
	}
	remains := map[object.Ref]bool{}
	for o := range x.v.Declared(state.OfStack(s.Name)) {
		remains[o.Ref()] = true
	}
	for i := range changes {
		c := &changes[i]
		if !c.After.IsZero() && c.After.Head().Stack == s.Name {
			return nil
		}
		delete(remains, c.Ref)
		delete(remains, c.From)
	}
	_, existed := x.v.Get(s.Ref())
	switch {
	case len(remains) > 0:
		return nil
	case len(s.Spec.Scope) > 0, existed && len(s.Spec.Outputs) == 0, x.WriteStack(s.Name) != nil:
		return s.Spec.Scope
	}
	return x.writeRights(namespace)
}

// writeRights returns the identity's rights to write in a namespace. If it has none there, or the configuration
// has not chosen a namespace, it returns those in all namespaces.
func (x *View) writeRights(namespace string) []object.Right {
	var here, all []object.Right
	for _, g := range x.Held() {
		if g.Spec.May != object.MayWrite && g.Spec.May != object.MayGrant {
			continue
		}
		for _, kind := range kindsOf(&g.Spec) {
			right := object.Right{May: object.MayWrite, Kind: object.Kind(kind), Namespace: namespace}
			if namespace != object.DefaultNamespace && covers(&g.Spec, right.Kind, namespace) {
				here = append(here, right)
			}
			for _, pattern := range g.Spec.Namespaces { // as a name, a pattern matches itself and wider ones
				right.Namespace = pattern
				all = append(all, right)
			}
		}
	}
	if len(here) > 0 {
		return here
	}
	return all
}
