package planner

import (
	"iter"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// overlay is the state as it will be after the plan.
type overlay struct {
	v       *state.Snapshot
	changed map[object.Ref]object.Object // nil: gone
}

// overlayOf returns the state as it will be after a plan.
func overlayOf(v *state.Snapshot, p *object.Plan) overlay {
	o := overlay{v: v, changed: make(map[object.Ref]object.Object, len(p.Changes))}
	for i := range p.Changes {
		if c := &p.Changes[i]; c.Moved() {
			o.changed[c.From] = nil
		}
	}
	for i := range p.Changes {
		o.changed[p.Changes[i].Ref] = p.Changes[i].After.Object
	}
	return o
}

// get returns an object as it will be; nil if it will not exist.
func (o overlay) get(r object.Ref) object.Object {
	if x, planned := o.changed[r]; planned {
		return x
	}
	x, _ := o.v.Get(r)
	return x
}

// all yields the objects of a kind as they will be: the existing ones in the order of the state,
// then the new ones by reference.
func (o overlay) all(k object.Kind) iter.Seq[object.Object] {
	return func(yield func(object.Object) bool) {
		for x := range o.v.List(k) {
			if now, planned := o.changed[x.Ref()]; planned {
				if x = now; x == nil {
					continue
				}
			}
			if !yield(x) {
				return
			}
		}
		var fresh []object.Object
		for r, x := range o.changed {
			if r.Kind != k || x == nil {
				continue
			}
			if _, there := o.v.Get(r); !there {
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
