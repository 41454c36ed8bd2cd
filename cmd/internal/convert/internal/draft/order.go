package draft

import (
	"slices"
)

// Order decides which workloads wait for which. The zero value has no workloads.
type Order struct {
	vertices map[*Object]*vertex
	all      []*vertex
	stack    []*vertex
	visited  int
}

type vertex struct {
	*Object
	edges []edge
	// The state of Tarjan's algorithm. cycle is the same for workloads that need each other.
	index, low int
	cycle      *vertex
}

type edge struct {
	to       *vertex
	required bool
}

func (o *Order) vertex(x *Object) *vertex {
	if o.vertices == nil {
		o.vertices = map[*Object]*vertex{}
	}
	if o.vertices[x] == nil {
		o.vertices[x] = &vertex{Object: x}
		o.all = append(o.all, o.vertices[x])
	}
	return o.vertices[x]
}

// Require makes a workload wait for another.
func (o *Order) Require(from, to *Object) {
	v := o.vertex(from)
	v.edges = append(v.edges, edge{o.vertex(to), true})
}

// Prefer makes a workload wait for another, unless they need each other.
func (o *Order) Prefer(from, to *Object) {
	v := o.vertex(from)
	v.edges = append(v.edges, edge{o.vertex(to), false})
}

// Resolve sets depends_on in the workloads.
func (o *Order) Resolve() {
	for _, v := range o.all {
		if v.index == 0 {
			o.visit(v)
		}
	}
	for _, v := range o.all {
		var waits []Code
		for _, e := range v.edges {
			if e.to != v && (e.required || e.to.cycle != v.cycle) {
				waits = append(waits, e.to.Address())
			}
		}
		slices.Sort(waits)
		var list List
		for _, w := range slices.Compact(waits) {
			list = append(list, w)
		}
		v.Set("depends_on", list)
	}
}

func (o *Order) visit(v *vertex) {
	o.visited++
	v.index, v.low = o.visited, o.visited
	below := len(o.stack)
	o.stack = append(o.stack, v)
	for _, e := range v.edges {
		if e.to.index == 0 {
			o.visit(e.to)
		}
		if e.to.cycle == nil {
			v.low = min(v.low, e.to.low)
		}
	}
	if v.low == v.index {
		for _, member := range o.stack[below:] {
			member.cycle = v
		}
		o.stack = o.stack[:below]
	}
}
