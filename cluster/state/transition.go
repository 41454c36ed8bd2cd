package state

import (
	"iter"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// transitionMark is the mark of the services and network policies whose status has versions.
var transitionMark = object.Ref{Kind: object.KindRevision, Name: "(transition)"}

// InTransition yields the services and network policies whose status has versions, in a fixed order.
func (v *Snapshot) InTransition() iter.Seq[object.Object] {
	return func(yield func(object.Object) bool) {
		for r := range v.links(v.idx.byMark, transitionMark) {
			if o, ok := v.Get(r); ok && !yield(o) {
				return
			}
		}
	}
}

// selectorsOf returns the selectors by which a service may lead to pods.
func selectorsOf(s *object.Service) []map[string]string {
	out := []map[string]string{s.Spec.Selector}
	for i, x := range s.Status.Versions {
		upcoming := s.Spec.Type == "external" && i == len(s.Status.Versions)-1 // its endpoints are prepared
		if x.Active || x.Standby || upcoming {
			out = append(out, x.Selector)
		}
	}
	return slices.DeleteFunc(out, func(selector map[string]string) bool { return len(selector) == 0 })
}

func marksOfService(o object.Object) (marks []object.Ref) {
	s, ok := o.(*object.Service)
	if !ok {
		return nil
	}
	for _, selector := range selectorsOf(s) {
		marks = append(marks, markOfSelector(s.Namespace, selector))
	}
	if len(s.Status.Versions) > 0 {
		marks = append(marks, transitionMark)
	}
	return marks
}

// selectsBy reports whether a service that was found by a mark selects some labels. That holds for only one of its marks.
func selectsBy(s *object.Service, mark object.Ref, labels map[string]string) bool {
	if len(s.Status.Versions) == 0 {
		return object.HasLabels(labels, s.Spec.Selector)
	}
	for _, selector := range selectorsOf(s) {
		if object.HasLabels(labels, selector) {
			return markOfSelector(s.Namespace, selector) == mark
		}
	}
	return false
}
