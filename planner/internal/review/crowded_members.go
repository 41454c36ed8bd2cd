package review

import (
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfCrowdedMembers warns if a drain puts so many members of a stateful set on one node that the others are no majority.
func (rv *reviewer) warnOfCrowdedMembers(v *state.Snapshot, p *object.Plan) {
	if p.Operation == nil || p.Operation.Name != object.OperationDrain {
		return
	}
	targets := map[object.Ref]map[object.Ref]string{} // by set and pod
	for _, x := range p.Forecast.Placements {
		if targets[x.Workload] == nil {
			targets[x.Workload] = map[object.Ref]string{}
		}
		targets[x.Workload][x.Pod] = x.Node
	}
	for _, ref := range slices.SortedFunc(maps.Keys(targets), object.Ref.Compare) {
		set, ok := state.Find[*object.StatefulSet](v, ref)
		if !ok || !rv.reads(ref) {
			continue
		}
		members := map[string]int{} // on the nodes that get one
		for _, node := range targets[ref] {
			members[node]++
		}
		for pod := range v.PodsOf(ref) {
			if targets[ref][pod.Ref()] == "" && members[pod.Spec.Node] > 0 {
				members[pod.Spec.Node]++
			}
		}
		for _, node := range slices.Sorted(maps.Keys(members)) {
			if n := members[node]; n > 1 && 2*n >= set.Replicas() {
				rv.add(object.Diagnostic{Summary: "Members will share a node", Address: ref.Address(),
					Detail: fmt.Sprintf("%d of the %d members of %s will run on %s. If that node fails, the set has no majority. Members do not move back by themselves.", n, set.Replicas(), ref, node)})
			}
		}
	}
}
