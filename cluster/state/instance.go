package state

import (
	"iter"

	"github.com/berthdev/berth/cluster/object"
)

// InstanceOf returns the instance of a resource type that makes an object, or its owner; the zero ref
// if none does.
func (v *Snapshot) InstanceOf(o object.Object) object.Ref {
	for {
		m := o.Head()
		if !m.Instance.IsZero() || m.Owner.IsZero() {
			return m.Instance
		}
		owner, ok := v.Get(m.Owner)
		if !ok {
			return object.Ref{}
		}
		o = owner
	}
}

// PodsFor yields the pods of an instance of a resource type, by the objects that it makes.
func (v *Snapshot) PodsFor(instance object.Ref) iter.Seq[*object.Pod] {
	return func(yield func(*object.Pod) bool) { v.podsBelow(instance, yield) }
}

// podsBelow yields the pods of an owner and of all that it owns. It returns false if yield does.
func (v *Snapshot) podsBelow(owner object.Ref, yield func(*object.Pod) bool) bool {
	for o := range v.Owned(owner) {
		if p, ok := o.(*object.Pod); ok {
			if !yield(p) {
				return false
			}
		} else if o.Head().Kind.HasPods() && !v.podsBelow(o.Ref(), yield) {
			return false
		}
	}
	return true
}

// ControllerOf returns the name of an instance's controller; empty if its type has none, or if that is
// a workload that does not exist.
func (v *Snapshot) ControllerOf(in *object.Instance) string {
	t, ok := Find[*object.ResourceType](v, in.TypeRef())
	if !ok || t.Spec.Controller == "" {
		return ""
	}
	if r, err := object.ParseRef(t.Spec.Controller); err == nil && r.Kind.HasPods() {
		if _, ok := v.Get(r); !ok {
			return ""
		}
	}
	return t.Spec.Controller
}

// BoundPods counts the live pods of a workload that have a node and may stay there, so that successors can use their room.
func (v *Snapshot) BoundPods(of object.Ref) (n int) {
	if of.Kind.Owns() == object.KindPod {
		return v.PodSet(of).Count(PodStaying) - v.PodSet(of).Count(PodUnbound)
	}
	for set := range v.Owned(of) {
		n += v.BoundPods(set.Ref())
	}
	return n
}

// OwedPods returns how many pods the running rollout of a workload has taken off their nodes without a replacement so far.
func (v *Snapshot) OwedPods(w object.Workload) int {
	r, rolls := w.Rollout()
	if !rolls || r.Status.Baseline == nil || r.Status.Phase != object.RolloutProgressing {
		return 0
	}
	return max(0, r.Status.Baseline.Bound-v.BoundPods(w.Ref()))
}
