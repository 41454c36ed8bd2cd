package controller

import (
	"maps"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Clients know a host port by the address of its node, so its pod stays there where possible.

// hostPortNodes returns the nodes of a workload's pods with host ports. An unfinished rollout may have stopped
// some of those pods, and passes their nodes on.
func hostPortNodes(v *state.Snapshot, w object.Workload, st *object.RolloutStatus) map[string]int {
	if w.Ref().Kind.PerNode() || !w.Template().HasHostPorts() {
		return nil
	}
	nodes := map[string]int{}
	if last := baselineOf(st); last != nil {
		maps.Copy(nodes, last.HostPortNodes)
	}
	for p := range v.PodsFor(w.Ref()) {
		if p.Spec.Node != "" && !p.Spec.Stop && !p.IsRun() && !p.Terminal() && v.Template(p).HasHostPorts() {
			nodes[p.Spec.Node] = p.Spec.Ordinal
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	return nodes
}
