package state

import (
	"iter"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// Unowned is List for the objects that have no owner, except one-off jobs. It does not visit the pods of workloads in
// other stacks.
func (v *Snapshot) Unowned(k object.Kind, where ...Where) iter.Seq[object.Object] {
	return v.List(k, append(slices.Clip(where), func(f *filter) {
		if k == object.KindPod && f.stack == "" {
			f.stack = unownedPods
		}
		f.match = append(f.match, func(o object.Object) bool { return o.Head().Owner.IsZero() && !object.IsOneOff(o) })
	})...)
}

// Unsteady yields the pods that have not ended and are still expected to change: those that wait, start, stop
// or are not ready, and the runs of jobs and checks. They are ordered by namespace and name.
func (v *Snapshot) Unsteady() iter.Seq[*object.Pod] {
	return func(yield func(*object.Pod) bool) {
		w := lookup{v: v}
		v.plan.unsteady.Scan(func(k key) bool {
			p, ok := w.pod(object.Ref{Kind: object.KindPod, Namespace: k.namespace, Name: k.name})
			return !ok || yield(p)
		})
	}
}

// UnsteadyCount returns the number of pods that Unsteady yields. O(1).
func (v *Snapshot) UnsteadyCount() int { return v.plan.unsteady.Len() }

// scansPerLookup is about how many pods a scan of their table reads in the time that it takes to find one by name.
const scansPerLookup = 8

// PodsOnAny yields the pods that are bound to any of a set of nodes, in no particular order.
func (v *Snapshot) PodsOnAny(nodes map[string]bool) iter.Seq[*object.Pod] {
	return func(yield func(*object.Pod) bool) {
		if len(nodes)*scansPerLookup > v.Count(object.KindNode) {
			for p := range All[*object.Pod](v, object.KindPod) {
				if nodes[p.Spec.Node] && !yield(p) {
					return
				}
			}
			return
		}
		for node := range nodes {
			for p := range v.PodsOn(node) {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// SteadyCount returns the number of pods that have not ended and that Unsteady does not yield. O(1).
func (v *Snapshot) SteadyCount() int { return v.plan.steady }

// DevicesIn returns the exclusive devices of the pods that UsageIn counts. It reads all pods of the namespace.
func (v *Snapshot) DevicesIn(namespace string) object.DeviceCounts {
	used := object.DeviceCounts{}
	for p := range All[*object.Pod](v, object.KindPod, InNamespace(namespace)) {
		if t := v.Template(p); t != nil && admittedUsage(p).Pods > 0 {
			for key, n := range t.DeviceCounts() {
				used[key] += n
			}
		}
	}
	return used
}

// UsageIn returns the sum of the requests of a namespace's pods, as quotas count them: without the pods
// that have ended or have not been admitted yet.
func (v *Snapshot) UsageIn(namespace string) Usage {
	u, _ := v.plan.byNamespace.Get(namespaceUsage{namespace: namespace})
	return u.Usage
}

// RebindingsSince returns how the pods on nodes have changed since an earlier snapshot, the latest change
// first. A pod may occur more than once. It returns false if the snapshot is not an ancestor of this one,
// or lies thousands of changes back.
func (v *Snapshot) RebindingsSince(earlier *Snapshot) ([]Rebinding, bool) {
	return v.plan.bindings.since(&earlier.plan.bindings)
}

// PodsWithImage yields the pods that have a container with the name of an image, whatever its tag or digest.
func (v *Snapshot) PodsWithImage(image string) iter.Seq[*object.Pod] {
	return v.podsWithTraits(imageTrait(image))
}

// PodsWithHostPort yields the pods that take a port of their node, with any protocol.
func (v *Snapshot) PodsWithHostPort(port int) iter.Seq[*object.Pod] {
	return v.podsWithTraits(hostPortTrait(port))
}

// PodsWithDevices yields the pods that request a number of devices.
func (v *Snapshot) PodsWithDevices() iter.Seq[*object.Pod] { return v.podsWithTraits(devicesTrait) }

// PodsAvoiding yields the pods of a namespace that must not run near pods with these labels. It yields some
// more than once, and some whose selectors only begin with one of the labels.
func (v *Snapshot) PodsAvoiding(namespace string, labels map[string]string) iter.Seq[*object.Pod] {
	traits := []object.Ref{avoidsTrait(namespace, "", "")}
	for _, k := range slices.Sorted(maps.Keys(labels)) {
		traits = append(traits, avoidsTrait(namespace, k, labels[k]))
	}
	return v.podsWithTraits(traits...)
}

// podsWithTraits yields the pods of each trait, in a fixed order.
func (v *Snapshot) podsWithTraits(traits ...object.Ref) iter.Seq[*object.Pod] {
	return func(yield func(*object.Pod) bool) {
		for _, trait := range traits {
			for o := range withTrait[object.Object](v, trait) {
				if p, ok := o.(*object.Pod); ok {
					if !yield(p) {
						return
					}
					continue
				}
				for p := range v.PodsFrom(o.Ref()) {
					if p.Spec.Pod == nil && !yield(p) {
						return
					}
				}
			}
		}
	}
}

// VolumesWithData yields the volumes whose source has an ID, ordered by namespace and name.
func (v *Snapshot) VolumesWithData(id string) iter.Seq[*object.PersistentVolume] {
	return withTrait[*object.PersistentVolume](v, dataTrait(id))
}

// VacatedVolumes yields the volumes that name a writer which has ended or is gone, ordered by namespace
// and name.
func (v *Snapshot) VacatedVolumes() iter.Seq[*object.PersistentVolume] {
	return withTrait[*object.PersistentVolume](v, vacantTrait)
}

// EventsAbout yields the events about an object, ordered by namespace and name.
func (v *Snapshot) EventsAbout(r object.Ref) iter.Seq[*object.Event] {
	return withTrait[*object.Event](v, aboutTrait(r))
}

func withTrait[T object.Object](v *Snapshot, trait object.Ref) iter.Seq[T] {
	return func(yield func(T) bool) {
		for r := range v.links(v.plan.byTrait.tree, trait) {
			if o, ok := Find[T](v, r); ok && !yield(o) {
				return
			}
		}
	}
}
