package stacks

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

// Graph returns a plan for drawing only. Its changes are the stacks, each in a wave after those whose outputs and
// objects it uses. As in a real plan, a reference by name is left out if it would close a cycle.
func Graph(configs []*hcl.Configuration) *object.Plan {
	p, provider := &object.Plan{Stack: "stacks"}, map[object.Ref]int{}
	for i, c := range configs {
		s := &object.Stack{Meta: object.Meta{Kind: object.KindStack, Name: c.Stack}}
		p.Changes = append(p.Changes, object.PlannedChange{Ref: s.Ref(), Address: s.Ref().Address(), After: object.Any{Object: s}})
		provider[s.Ref()] = i
		for _, x := range c.Objects {
			provider[x.Object.Ref()] = i
		}
	}
	g := make(graph, len(configs))
	need := func(i int, ref object.Ref) {
		if j, ok := provider[ref]; ok && g.add(i, j) {
			head := p.Changes[i].After.Head()
			head.After = append(head.After, p.Changes[j].Ref)
		}
	}
	for i, c := range configs {
		for _, u := range c.Uses {
			need(i, object.Ref{Kind: object.KindStack, Name: u.Stack})
		}
		for _, x := range c.Reads {
			need(i, x.Ref)
		}
	}
	for i, c := range configs {
		for _, x := range c.Objects {
			for _, ref := range x.Object.Head().After {
				need(i, ref)
			}
		}
	}
	waves := map[int]int{}
	for i := range p.Changes {
		p.Changes[i].Wave = g.wave(i, waves)
	}
	return p
}

// graph has, for the position of each stack, the positions of those that it needs.
type graph [][]int

// add adds an edge, unless it exists or would close a cycle.
func (g graph) add(from, to int) bool {
	if from == to || slices.Contains(g[from], to) {
		return false
	}
	reached := map[int]int{}
	if g.wave(to, reached); reached[from] > 0 {
		return false
	}
	g[from] = append(g[from], to)
	return true
}

// wave returns the wave of a stack, and records it in known with those of all stacks that it needs.
func (g graph) wave(i int, known map[int]int) int {
	if known[i] == 0 {
		last := 0
		for _, j := range g[i] {
			last = max(last, g.wave(j, known))
		}
		known[i] = last + 1
	}
	return known[i]
}
