package hcl

import (
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
)

// ScalingValues returns the attributes of plan that are about autoscaling, preemption and disruption budgets. They
// are the same in conditions and in policies.
func ScalingValues(f *object.Forecast) map[string]cty.Value {
	var autoscaled, preempted, blocked []cty.Value
	for _, x := range f.Autoscaled {
		autoscaled = append(autoscaled, cty.ObjectVal(map[string]cty.Value{
			"workload": cty.StringVal(x.Workload.Address()), "namespace": cty.StringVal(x.Workload.Namespace),
			"replicas": intValue(x.Replicas), "min": intValue(x.Min), "max": intValue(x.Max), "fit": intValue(x.Fit), "limit": cty.StringVal(x.Limit),
		}))
	}
	for _, x := range f.Preempted {
		preempted = append(preempted, cty.ObjectVal(map[string]cty.Value{
			"pod": cty.StringVal(x.Pod.Name), "namespace": cty.StringVal(x.Pod.Namespace), "workload": cty.StringVal(addressOrNone(x.Workload)), "stack": cty.StringVal(x.Stack),
			"node": cty.StringVal(x.Node), "priority": intValue(x.Priority), "preemptor": cty.StringVal(x.For.Name), "waits": cty.BoolVal(x.Waits),
		}))
	}
	for _, x := range f.Blocked {
		blocked = append(blocked, cty.ObjectVal(map[string]cty.Value{
			"pod": cty.StringVal(x.Pod.Name), "namespace": cty.StringVal(x.Pod.Namespace), "workload": cty.StringVal(x.Workload.Address()), "reason": cty.StringVal(x.Reason),
		}))
	}
	return map[string]cty.Value{
		"autoscaled": cty.TupleVal(autoscaled), "preempted": cty.TupleVal(preempted), "pods_preempted": intValue(f.Preemptions), "blocked": cty.TupleVal(blocked),
	}
}

// assumedPods returns the number of pods that a plan assumes for a declared workload. If autoscaling has chosen it
// and the plan leaves the workload alone, only the cluster knows it.
func (r *run) assumedPods(w object.Workload, p *object.Plan, changed object.Object) int {
	want, _ := w.Pods()
	if after, ok := changed.(object.Workload); ok {
		if x, _ := after.Rollout(); x.CountsInStatus() || object.HoldOf(after) != nil {
			want, _ = after.Pods()
		}
		return want
	}
	a := object.AutoscaleOf(w)
	if a == nil {
		return want
	}
	for _, x := range p.Forecast.Autoscaled {
		if x.Workload == w.Ref() {
			return x.Replicas
		}
	}
	if r.opts.Read != nil {
		if o, err := r.opts.Read(w.Ref()); err == nil { // otherwise the minimum is all that is known
			if want, _ = o.(object.Workload).Pods(); object.HoldOf(o) != nil {
				return want
			}
		}
	}
	return a.Limit(want)
}

func intValue(n int) cty.Value { return cty.NumberIntVal(int64(n)) }
