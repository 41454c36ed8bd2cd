package admission

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// TypesByPlan refuses to write a resource type without a plan: its instances have to be planned with it.
func TypesByPlan(w *Write) error {
	for _, x := range w.Changes {
		if x.Ref.Kind == object.KindResourceType && x.After != nil && !x.Planned {
			return refuse(object.CodeInvalid, x.Ref, "can be changed only by a plan, which also updates its instances", "Declare it in a configuration: berth apply.")
		}
	}
	return nil
}

// TypesInUse refuses a write that would leave an instance without its resource type.
func TypesInUse(w *Write) error {
	checked := map[object.Ref]bool{}
	for _, x := range w.Changes {
		if x.Ref.Kind == object.KindResourceType && x.Deleted && !x.Renamed {
			if left := w.eventually(object.InstanceKind(x.Ref.Name)); len(left) > 0 {
				return refuse(object.CodeInvalid, x.Ref, fmt.Sprintf("has instances, such as %s", left[0].Ref()), "Delete these first.")
			}
		}
		in, ok := x.After.(*object.Instance)
		if !ok || x.Before != nil || checked[in.TypeRef()] {
			continue
		}
		checked[in.TypeRef()] = true
		if w.byRef[in.TypeRef()] == nil && !w.typeStays(in.TypeRef()) {
			return refuse(object.CodeInvalid, x.Ref, fmt.Sprintf("needs %s, which is deleted or being deleted", in.TypeRef().Address()), "Declare the type again first.")
		}
	}
	return nil
}

// typeStays reports whether a resource type exists, and no unfinished revision deletes it.
func (w *Write) typeStays(r object.Ref) bool {
	t := w.stored(r)
	if t == nil {
		return false
	}
	stack := t.Head().Stack
	if stack == "" {
		return true
	}
	w.stored(object.Ref{Kind: object.KindStack, Name: stack}) // it changes with each new revision
	for c := range w.outstanding(object.KindResourceType, state.OfStack(stack)) {
		if c.Ref == r && c.Op == object.OpDelete {
			return false
		}
	}
	return true
}
