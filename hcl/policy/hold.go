package policy

import "github.com/berthdev/berth/cluster/object"

// withHeldReplicas returns a workload with its hold expressed as replicas and as the bounds of autoscaling, so that
// rules about those attributes also limit a hold. It returns other objects unchanged.
func withHeldReplicas(o object.Any) object.Any {
	hold := object.HoldOf(o.Object)
	if hold == nil {
		return o
	}
	var bounds *object.Autoscale
	if a := object.AutoscaleOf(o.Object); a != nil {
		wider := *a
		wider.Min, wider.Max = object.PodRange(o.Object.(object.Workload))
		bounds = &wider
	}
	next := o.Clone()
	switch w := next.(type) {
	case *object.Deployment:
		w.Spec.Replicas, w.Spec.Autoscale = hold.Replicas, bounds
	case *object.StatefulSet:
		w.Spec.Replicas, w.Spec.Autoscale = hold.Replicas, bounds
	}
	return object.Any{Object: next}
}
