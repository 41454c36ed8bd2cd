// Package overlay shows the state as it will be after a plan, without simulating the plan. Only the
// objects that the plan changes differ from the snapshot; pods and statuses are those of today.
package overlay

import (
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// State is the state as it will be after the plan.
type State struct {
	Base    *state.Snapshot
	Changed map[object.Ref]object.Object // nil: gone
}

// Of returns the state as it will be after a plan.
func Of(v *state.Snapshot, p *object.Plan) State {
	o := State{Base: v, Changed: make(map[object.Ref]object.Object, len(p.Changes))}
	for i := range p.Changes {
		if c := &p.Changes[i]; c.Moved() {
			o.Changed[c.From] = nil
		}
	}
	for i := range p.Changes {
		o.Changed[p.Changes[i].Ref] = p.Changes[i].After.Object
	}
	return o
}

// Get returns an object as it will be; nil if it will not exist.
func (o State) Get(r object.Ref) object.Object {
	if x, planned := o.Changed[r]; planned {
		return x
	}
	x, _ := o.Base.Get(r)
	return x
}

// All yields the objects of a kind as they will be: the existing ones in the order of the state,
// then the new ones by reference.
func (o State) All(k object.Kind) iter.Seq[object.Object] {
	return o.list(k, o.Base.List(k), func(object.Object) bool { return true })
}

// Unowned is All for the objects that have no owner, pods with their templates. It does not visit the pods of workloads.
func (o State) Unowned(k object.Kind) iter.Seq[object.Object] {
	return o.list(k, o.Base.Unowned(k), func(x object.Object) bool { return x.Head().Owner.IsZero() })
}

// List returns the objects of a kind, as All yields them.
func List[T object.Object](o State, k object.Kind) (out []T) {
	for x := range o.All(k) {
		out = append(out, x.(T))
	}
	return out
}

// Workloads returns the workloads without an owner, ordered by kind.
func (o State) Workloads() (out []object.Workload) {
	for _, k := range object.Workloads() {
		for x := range o.Unowned(k) {
			if object.TemplateOf(x) != nil {
				out = append(out, x.(object.Workload))
			}
		}
	}
	return out
}

// Selector returns a function that finds the workloads whose pods a selector selects. It indexes a namespace when it is
// first asked about it, because a plan may have thousands of services. The function is not safe for concurrent use.
func (o State) Selector() func(namespace string, selector map[string]string) []object.Workload {
	inNamespace := sync.OnceValue(func() map[string][]object.Workload {
		by := map[string][]object.Workload{}
		for _, w := range o.Workloads() {
			by[w.Head().Namespace] = append(by[w.Head().Namespace], w)
		}
		return by
	})
	withLabel := map[string]map[[2]string][]object.Workload{}
	return func(namespace string, selector map[string]string) []object.Workload {
		selector = WithoutMember(selector)
		fewest, index := inNamespace()[namespace], withLabel[namespace]
		if index == nil {
			index = map[[2]string][]object.Workload{}
			withLabel[namespace] = index
			for _, w := range fewest {
				for key, value := range controller.PodLabels(w) {
					index[[2]string{key, value}] = append(index[[2]string{key, value}], w)
				}
			}
		}
		for key, value := range selector {
			if list := index[[2]string{key, value}]; len(list) < len(fewest) {
				fewest = list
			}
		}
		return slices.DeleteFunc(slices.Clone(fewest), func(w object.Workload) bool { return !object.HasLabels(controller.PodLabels(w), selector) })
	}
}

// WithoutMember turns the selector of a set's member into that of its workload, whose labels have no index.
func WithoutMember(selector map[string]string) map[string]string {
	if _, ofMember := selector[object.LabelIndex]; ofMember {
		selector = maps.Clone(selector)
		delete(selector, object.LabelIndex)
	}
	return selector
}

// Mounters returns a function that finds the workloads which mount a volume, with an index like that of Selector.
func (o State) Mounters() func(*object.PersistentVolume) []object.Object {
	index := sync.OnceValue(func() map[object.Ref][]object.Object {
		by := map[object.Ref][]object.Object{}
		for _, w := range o.Workloads() {
			for _, m := range w.Template().Persistent() {
				by[m.Ref(w.Head().Namespace)] = append(by[m.Ref(w.Head().Namespace)], w)
			}
		}
		return by
	})
	return func(x *object.PersistentVolume) []object.Object {
		list := slices.Compact(slices.Clone(index()[x.Ref()]))
		if set := o.Get(x.Spec.Of); set != nil && object.UsesVolume(set, x) && !slices.Contains(list, set) {
			list = slices.Insert(list, 0, set)
		}
		return list
	}
}

// list yields the objects of a kind that keep will accept. today has those that it accepts now.
func (o State) list(k object.Kind, today iter.Seq[object.Object], keep func(object.Object) bool) iter.Seq[object.Object] {
	return func(yield func(object.Object) bool) {
		for x := range today {
			if now, planned := o.Changed[x.Ref()]; planned {
				if x = now; x == nil || !keep(x) {
					continue
				}
			}
			if !yield(o.Base.WithTemplate(x)) {
				return
			}
		}
		var fresh []object.Object
		for r, x := range o.Changed {
			if r.Kind != k || x == nil || !keep(x) {
				continue
			}
			if was, there := o.Base.Get(r); !there || !keep(was) {
				fresh = append(fresh, x)
			}
		}
		slices.SortFunc(fresh, func(a, b object.Object) int { return a.Ref().Compare(b.Ref()) })
		for _, x := range fresh {
			if !yield(x) {
				return
			}
		}
	}
}

// Template returns the pod template of a workload; nil if the workload does not exist.
func (o State) Template(r object.Ref) *object.PodTemplate {
	return object.TemplateOf(o.Base.WithTemplate(o.Get(r)))
}
