// Package overlay shows the state as it will be after a plan, without simulating the plan. Only the
// objects that the plan changes differ from the snapshot; pods and statuses are those of today.
package overlay

import (
	"iter"
	"slices"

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

// Unowned is All for the objects that have no owner. It does not visit the pods of workloads.
func (o State) Unowned(k object.Kind) iter.Seq[object.Object] {
	return o.list(k, o.Base.Unowned(k), func(x object.Object) bool { return x.Head().Owner.IsZero() })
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
			if !yield(x) {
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
