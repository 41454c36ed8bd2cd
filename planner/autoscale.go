package planner

import (
	"github.com/berthdev/berth/cluster/object"
)

// assumeReplicas gives the desired workloads whose number of pods is not declared the number that they have now. It
// is therefore no change, and everything that is derived from the plan assumes it.
func (d *differ) assumeReplicas() {
	for _, x := range d.order {
		w, ok := x.Object.(object.Workload)
		if !ok || !w.Ref().Kind.Rolls() || w.PerNode() {
			continue
		}
		current, _ := d.currentObject(w.Ref())
		if d.r.Target != 0 {
			x.Object = object.KeepScaledUp(w, current)
		}
		want, _ := x.Object.(object.Workload).Rollout()
		n, keeps := 0, want.Autoscale == nil && *want.KeepsReplicas
		if have, exists := current.(object.Workload); exists {
			r, _ := have.Rollout()
			n, _ = have.Pods()
			keeps = keeps || want.Autoscale == nil && x.NoReplicas && r.CountsInStatus()
		} else if keeps {
			n = *want.Replicas
		}
		if want.Autoscale != nil {
			n = want.Autoscale.Limit(n)
		} else if !keeps {
			continue
		}
		x.Object, x.Current = x.Object.Clone(), nil
		want, _ = x.Object.(object.Workload).Rollout()
		*want.Replicas, *want.KeepsReplicas = n, keeps
	}
}

// warnOfNoReplicas warns of workloads that lose their autoscale block while they have no pods.
func (c *check) warnOfNoReplicas(p *object.Plan) {
	for i := range p.Changes {
		x := &p.Changes[i]
		w, ok := x.After.Object.(object.Workload)
		if !ok || object.AutoscaleOf(x.Before.Object) == nil {
			continue
		}
		if r, _ := w.Rollout(); r.Autoscale == nil && *r.KeepsReplicas && *r.Replicas == 0 {
			c.warn(x.Ref, "", "Workload stays without pods", "Autoscaling has removed all of its pods, and without the autoscale block it keeps that number. To start pods, set replicas.")
		}
	}
}

// withReplicas returns a stored object with the number of pods that it has now in its specification.
func withReplicas(o object.Object) object.Object {
	w, ok := o.(object.Workload)
	if !ok {
		return o
	}
	if r, _ := w.Rollout(); !r.CountsInStatus() {
		return o
	}
	n, _ := w.Pods()
	next := w.Clone().(object.Workload)
	r, _ := next.Rollout()
	*r.Replicas = n
	return next
}

// withAssumedReplicasOf returns an earlier state of an autoscaled workload with the number of pods that was assumed for
// a later one, because that number is not configuration. It returns other objects unchanged.
func withAssumedReplicasOf(earlier, later object.Object) object.Object {
	if object.AutoscaleOf(earlier) == nil || object.AutoscaleOf(later) == nil {
		return earlier
	}
	next := earlier.Clone().(object.Workload)
	to, _ := next.Rollout()
	from, _ := later.(object.Workload).Rollout()
	*to.Replicas = *from.Replicas
	return next
}

// mostPods returns the highest number of pods that a workload can get without another plan.
func mostPods(w object.Workload) int {
	_, most := object.PodRange(w)
	return most
}
