package planner

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// inOrder returns the stacks of a plan in the order in which they roll. A stack comes after those whose
// outputs and objects it uses, or has used so far. Deletions, and a destroy, have the reverse order. Where these rules
// contradict each other, the earlier one wins. Otherwise the stacks keep the given order.
func inOrder(v *state.Snapshot, stacks []*plan.Desired) []*plan.Desired {
	at, declarer := map[string]int{}, map[object.Ref]int{}
	for i, d := range stacks {
		at[d.Stack] = i
		for j := 0; j < len(d.Objects) && !d.Destroy; j++ {
			declarer[d.Objects[j].Object.Ref()] = i
		}
	}
	o := stackOrder{before: make([][]int, len(stacks)), asked: map[[2]int]bool{}}
	needs := func(i int, r object.Ref) {
		if j, ok := declarer[r]; ok {
			o.add(j, i)
		}
	}
	for i, d := range stacks {
		for _, u := range d.Uses {
			if j, ok := at[u.Stack]; ok && !d.Destroy {
				o.add(j, i)
			}
		}
		for _, x := range d.Reads {
			needs(i, x.Ref)
		}
	}
	for i, d := range stacks {
		for j := range d.Objects {
			for _, r := range d.Objects[j].Object.Head().After {
				needs(i, r)
			}
		}
	}
	for i, d := range stacks {
		hasUsed := func(stack string) {
			if j, ok := at[stack]; ok && d.Destroy {
				o.add(i, j)
			} else if ok {
				o.add(j, i)
			}
		}
		if s, ok := state.Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: d.Stack}); ok {
			for _, u := range s.Spec.Uses {
				hasUsed(u.Stack)
			}
		}
		for x := range v.Declared(state.OfStack(d.Stack)) {
			for _, r := range x.Head().After {
				_, stays := declarer[r]
				if used, ok := v.Get(r); ok && !stays {
					hasUsed(used.Head().Stack)
				}
			}
		}
	}
	for i, d := range stacks { // as within a stack, nodes change first, so that no new pod is evicted
		if slices.ContainsFunc(d.Objects, func(x plan.Object) bool { return x.Object.Ref().Kind == object.KindNode }) && !d.Destroy {
			for j := range stacks {
				o.add(i, j)
			}
		}
	}
	out, seen := make([]*plan.Desired, 0, len(stacks)), make([]bool, len(stacks))
	for i := range stacks {
		o.visit(i, seen, func(j int) { out = append(out, stacks[j]) })
	}
	return out
}

// stackOrder is a graph without cycles. Stacks are known by their positions.
type stackOrder struct {
	before [][]int
	asked  map[[2]int]bool
}

// add makes one stack come before another, unless it has to come after it.
func (o stackOrder) add(first, then int) {
	if first == then || o.asked[[2]int{first, then}] {
		return
	}
	o.asked[[2]int{first, then}] = true
	earlier := make([]bool, len(o.before))
	if o.visit(first, earlier, func(int) {}); !earlier[then] {
		at, _ := slices.BinarySearch(o.before[then], first)
		o.before[then] = slices.Insert(o.before[then], at, first)
	}
}

// visit calls f for the stacks that come before one and then for that one, unless they have been seen.
func (o stackOrder) visit(i int, seen []bool, f func(int)) {
	if seen[i] {
		return
	}
	seen[i] = true
	for _, j := range o.before[i] {
		o.visit(j, seen, f)
	}
	f(i)
}
