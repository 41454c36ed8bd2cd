package state

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
)

// serves reports whether a pod is ready, and is of use beyond its own node.
func serves(p *object.Pod) bool {
	return p.Status.Ready && !p.Spec.Stop && !p.Terminal() && !p.IsRun() && !p.Owner.Kind.PerNode()
}

// ServingOn returns the workloads that have a ready pod on a node, in order. It leaves out jobs and daemon sets.
func (v *Snapshot) ServingOn(node string) []object.Ref {
	found := map[object.Ref]bool{}
	for p := range v.PodsOn(node) {
		if serves(p) {
			found[v.WorkloadOf(p)] = true
		}
	}
	return slices.SortedFunc(maps.Keys(found), object.Ref.Compare)
}

// OutageOf counts the ready pods that a workload keeps if all drained nodes are shut down, and reports whether they
// are too few or lack their primary. Pods on silent nodes do not count. If off is not nil, it is called with the nodes of
// the pods, unless they are drained, and leaves a pod out by returning true.
func (v *Snapshot) OutageOf(workload object.Ref, off func(node string) bool) (object.DrainOutage, bool) {
	w, ok := Find[object.Workload](v, workload)
	if !ok {
		return object.DrainOutage{}, false
	}
	isOff := func(node string) bool { return v.IsDrained(node) || off != nil && off(node) }
	o := v.Census(w, nil, isOff).Minimums(spare.Shutdown)[0].Outage()
	want, _ := w.Pods()
	tooFew := o.Ready < o.Least
	if set, ok := w.(*object.StatefulSet); ok && !tooFew {
		o.Handover = v.handoverState(set, isOff)
	}
	return o, want > 0 && (tooFew || o.Handover != "")
}
