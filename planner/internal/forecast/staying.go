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
	at := make(map[string]int, len(nodes))
	named := 0
	for i := range nodes {
		n := &nodes[i]
		at[n.Node] = i
		for was := range before.PodsOn(n.Node) {
			is, ok := state.Find[*object.Pod](after, was.Ref())
			switch {
			case !ok || is.Created != was.Created || !query.Live(was) || !query.Live(is):
			case !b.counts(before, was) && (is == was || !b.counts(after, is)):
				n.Others++
			default:
				if n.Unnamed++; named < mostStaying {
					n.Stay = append(n.Stay, was.Namespace+"/"+was.Name)
				}
				named++
			}
		}
		slices.Sort(n.Stay)
	}
	for i := range nodes {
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
