package autoscale

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Load is an assumed load of a workload, as a total for all of its pods.
type Load struct {
	Usage    object.Resource
	Requests float64            // per second
	Queries  map[string]float64 // by the name of the target
}

// Even returns the measurements of a cluster in which the ready pods of each workload share its load evenly. It is
// for simulations. A workload for which load returns false has no measurements.
func Even(v *state.Snapshot, load func(workload object.Ref) (Load, bool)) Measurements {
	return &even{v: v, load: load, ready: map[object.Ref]int{}}
}

type even struct {
	v     *state.Snapshot
	load  func(object.Ref) (Load, bool)
	ready map[object.Ref]int
}

const noMeasurement = "there is no measurement"

func (e *even) Usage(p *object.Pod) (used object.Resource, problem string) {
	w := e.v.WorkloadOf(p)
	if _, counted := e.ready[w]; !counted {
		for x := range e.v.PodsFor(w) {
			if x.Status.Ready && !x.Spec.Stop && !x.Terminal() && !x.ForCheck() && !e.isStandby(w, x) {
				e.ready[w]++
			}
		}
	}
	l, ok := e.load(w)
	if !ok {
		return used, noMeasurement
	}
	if !p.Status.Ready || e.isStandby(w, p) {
		return used, ""
	}
	n := max(e.ready[w], 1)
	return object.Resource{CPU: l.Usage.CPU / object.CPU(n), Memory: l.Usage.Memory / object.Bytes(n)}, ""
}

// isStandby reports whether a pod is of the version of a blue-green update that gets no connections.
func (e *even) isStandby(workload object.Ref, p *object.Pod) bool {
	d, ok := state.Find[*object.Deployment](e.v, workload)
	if !ok || d.Spec.Update.Strategy != "blue_green" || d.Status.Canary == nil {
		return false
	}
	return (p.Owner.Name == d.Status.Canary.Set) != (d.Status.Canary.Weight > 0)
}

func (e *even) Requests(w object.Workload) Value {
	if l, ok := e.load(w.Ref()); ok {
		return Value{Number: l.Requests}
	}
	return Value{Problem: noMeasurement}
}

func (e *even) Query(w object.Workload, q *object.QueryTarget) Value {
	l, _ := e.load(w.Ref())
	if x, ok := l.Queries[q.Name]; ok {
		return Value{Number: x}
	}
	return Value{Problem: noMeasurement}
}
