package state

import (
	"maps"
	"slices"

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
// are too few. If off is not nil, it is called with the node of each other ready pod, and leaves the pod out by
// returning true.
func (v *Snapshot) OutageOf(workload object.Ref, off func(node string) bool) (object.DrainOutage, bool) {
	w, ok := Find[object.Workload](v, workload)
	if !ok {
		return object.DrainOutage{}, false
	}
	want, _ := w.Pods()
	o := object.DrainOutage{Workload: workload, Least: 1}
	if b := object.BudgetOf(w); b != nil {
		o.Least = max(1, b.Least(want))
	} else if workload.Kind == object.KindStatefulSet && want > 2 {
		o.Least, o.Majority = want/2+1, true
	}
	pods := v.PodsFor(workload)
	if p, standalone := w.(*object.Pod); standalone {
		pods = slices.Values([]*object.Pod{p})
	}
	for p := range pods {
		if serves(p) && !v.factsFor(p).drained && (off == nil || !off(p.Spec.Node)) {
			o.Ready++
		}
	}
	return o, want > 0 && o.Ready < o.Least
}
