package review

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfAwaitedNodes warns of members that wait for a lost node: the plan continues without them.
func (rv *reviewer) warnOfAwaitedNodes(v *state.Snapshot, p *object.Plan) {
	for i := range p.Changes {
		if p.Changes[i].Ref.Kind != object.KindStatefulSet {
			continue
		}
		members, data := map[string][]string{}, map[string]bool{}
		for pod := range v.PodsOf(p.Changes[i].Ref) {
			if pod.Holds() {
				members[pod.Spec.Node] = append(members[pod.Spec.Node], pod.Name)
				data[pod.Spec.Node] = data[pod.Spec.Node] || slices.ContainsFunc(pod.Spec.Volumes, func(x object.PodVolume) bool { return !x.Source.Remote })
			}
		}
		for _, node := range slices.Sorted(maps.Keys(members)) {
			rv.warn(p.Changes[i].Ref, "", "Members wait for their node", "%s. The apply waits for them only to keep a majority. Otherwise their failure after the node's return does not revert it.", object.AwaitedNode(members[node], node, data[node]))
		}
	}
}
