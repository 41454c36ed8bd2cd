package commit

import "github.com/berthdev/berth/cluster/object"

// recordSelfService notes in the stacks that a plan writes which namespaces its author creates by a
// grant for a pattern. The rights of later plans depend on it.
func recordSelfService(w *write) {
	p := w.plan()
	if p == nil {
		return
	}
	for i := range w.c.Changes {
		if stack, ok := w.c.Changes[i].Object.Object.(*object.Stack); ok { // the changeset's own copy
			stack.Spec.SelfService = w.r.May.SelfService(stack.Name, stack.Spec.SelfService, p.Changes)
		}
	}
}

// recordScopes notes in the stacks that a plan leaves without objects whom they belong to.
func recordScopes(w *write) {
	p := w.plan()
	if p == nil {
		return
	}
	namespaces := map[string]string{}
	for i := range w.c.Changes {
		switch o := w.c.Changes[i].Object.Object.(type) {
		case *object.Revision: // it precedes its stack
			namespaces[o.Spec.Stack] = o.Spec.Source.Namespace
		case *object.Stack:
			o.Spec.Scope = w.r.May.Scope(o, namespaces[o.Name], p.Changes)
		}
	}
}
