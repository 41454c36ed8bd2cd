package forecast

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// mostStaying is the largest number of staying pods that a forecast names.
const mostStaying = 5000

// addStaying adds to each node the pods that run there before and after the plan, and those that
// end there without being stopped.
func (b *recorder) addStaying(before, after *state.Snapshot, nodes []object.NodePeak) {
	at, names := make(map[string]int, len(nodes)), make(map[string]bool, len(nodes))
	for i := range nodes {
		at[nodes[i].Node], names[nodes[i].Node] = i, true
	}
	named := 0
	var previous *object.Pod
	counted := false // the result of counts for the previous pod, which also holds for its siblings
	for was := range before.PodsOnAny(names) {
		if !areSiblings(previous, was) {
			previous, counted = was, b.counts(before, was)
		}
		is, exists := was, true
		if b.rewritten[was.Ref()] {
			is, exists = state.Find[*object.Pod](after, was.Ref())
		}
		switch n := &nodes[at[was.Spec.Node]]; {
		case !exists || is.Created != was.Created || !query.Live(was) || !query.Live(is):
		case !counted && (is == was || !b.counts(after, is)):
			n.Others++
		default:
			if n.Unnamed++; named < mostStaying {
				n.Stay = append(n.Stay, was.Namespace+"/"+was.Name)
			}
			named++
		}
	}
	for i := range nodes {
		slices.Sort(nodes[i].Stay)
		if named > mostStaying {
			nodes[i].Stay = nil
		} else {
			nodes[i].Unnamed = 0
		}
	}
	for pod, node := range b.ended {
		if i, ok := at[node]; ok {
			nodes[i].Ended = append(nodes[i].Ended, pod.Namespace+"/"+pod.Name)
		}
	}
	for i := range nodes {
		slices.Sort(nodes[i].Ended)
	}
}

// areSiblings reports whether two pods have the same owner and stack. The first may be nil.
func areSiblings(a, b *object.Pod) bool {
	return a != nil && !a.Owner.IsZero() && a.Owner == b.Owner && a.Stack == b.Stack
}
