package admission

import "github.com/berthdev/berth/cluster/object"

// Priorities refuses to give a workload a priority above the max_priority of its namespace.
func Priorities(w *Write) error {
	for _, x := range w.Changes {
		if !x.Written || x.After == nil || !x.Ref.Kind.HasPods() {
			continue
		}
		ref := object.Ref{Kind: object.KindNamespace, Name: x.Ref.Namespace}
		limit, _ := w.v.Get(ref) // the scheduler applies a limit that is set at the same time
		if written := w.byRef[ref]; written != nil {
			limit = written.After
		}
		before := x.Before
		if !x.From.IsZero() {
			before, _ = w.v.Get(x.From)
		}
		ns, _ := limit.(*object.Namespace)
		if why := object.PriorityExcess(ns, w.v.WithTemplate(before), w.v.WithTemplate(x.After)); why != "" {
			return refuse(object.CodeForbidden, x.Ref, why, object.PriorityAdvice)
		}
	}
	return nil
}
