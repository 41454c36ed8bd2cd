package forecast

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// hasRoomForRevert reports whether a revert plainly cannot lack capacity, so that it need not be simulated: all pods
// that the plan stops would fit again on top of the peak of the release, even if each were as large as the largest.
func (b *recorder) hasRoomForRevert(before *state.Snapshot, p *object.Plan, f *object.Forecast) bool {
	stopped, largest := stoppedPods(before, f)
	if len(stopped) == 0 {
		return true
	}
	// Pods that wait now may take the capacity that the release frees.
	contended := len(b.order.unfitSince)+len(b.order.outside)+len(b.preempted) > 0
	if contended || !quotasHaveRoom(before, f, len(stopped), largest) {
		return false
	}
	for i := range p.Changes {
		if t := object.TemplateOf(p.Changes[i].After.Object); t != nil && excludesPods(t) {
			return false
		}
	}
	// A pod that must return to its node takes no room on the others.
	pinned, movable := map[string]int{}, len(stopped)
	for _, pod := range stopped {
		if isPinned(pod) {
			pinned[pod.Spec.Node]++
			movable--
		}
	}
	checked := map[string]bool{} // templates whose pods can go to any node that they allow
	for _, pod := range stopped {
		if checked[pod.Spec.Template] {
			continue
		}
		t := before.Template(pod)
		if t == nil || excludesPods(t) {
			return false
		}
		allows := t.NodeFilter(pod.Owner.Kind)
		if isPinned(pod) || len(t.Persistent())+len(t.WritesDirectories()) > 0 {
			n, exists := state.Find[*object.Node](before, object.Ref{Kind: object.KindNode, Name: pod.Spec.Node})
			if !exists || !allows(n) || b.spareSlots(n, largest) < pinned[n.Name]+movable {
				return false
			}
			continue
		}
		if !b.hasSlots(before, allows, len(stopped), largest) {
			return false
		}
		checked[pod.Spec.Template] = true
	}
	return true
}

func isPinned(p *object.Pod) bool { return p.Tied() || p.Owner.Kind.PerNode() }

// hasSlots reports whether some nodes together could take a number of further pods of a size.
func (b *recorder) hasSlots(v *state.Snapshot, allows func(*object.Node) bool, pods int, size object.Resource) bool {
	for n := range state.All[*object.Node](v, object.KindNode) {
		if allows(n) {
			pods -= b.spareSlots(n, size)
		}
		if pods <= 0 {
			return true
		}
	}
	return false
}

// stoppedPods returns the existing pods that a forecast stops, and their largest requests.
func stoppedPods(before *state.Snapshot, f *object.Forecast) (stopped []*object.Pod, largest object.Resource) {
	for i := range f.Steps {
		if s := &f.Steps[i]; s.Op == object.StepStop {
			if pod, ok := state.Find[*object.Pod](before, s.Ref); ok {
				stopped = append(stopped, pod)
				largest = peakOf(largest, object.Resource{CPU: pod.Spec.CPU, Memory: pod.Spec.Memory})
			}
		}
	}
	return stopped, largest
}

// mayFragment reports whether the smaller pods of a revert can split the free capacity so that its largest pod fits on no
// node, depending on which pods start first. That is assumed if the whole cluster has room for fewer than two such pods.
func (b *recorder) mayFragment(before *state.Snapshot, f *object.Forecast) bool {
	stopped, largest := stoppedPods(before, f)
	var free object.Resource
	for _, load := range b.nodes {
		free.CPU += load.capacity.CPU - load.before.CPU
		free.Memory += load.capacity.Memory - load.before.Memory
	}
	return slices.ContainsFunc(stopped, func(p *object.Pod) bool {
		splitsCPU := p.Spec.CPU < largest.CPU && free.CPU < 2*largest.CPU
		splitsMemory := p.Spec.Memory < largest.Memory && free.Memory < 2*largest.Memory
		return splitsCPU || splitsMemory
	})
}

// mayCrowdOut reports whether a revert has to find room for a pod beside smaller ones, and may not stop a pod of its
// workload for that.
func mayCrowdOut(before *state.Snapshot, f *object.Forecast) bool {
	stopped, smallest := stoppedPods(before, f)
	for _, p := range stopped {
		smallest.CPU = min(smallest.CPU, p.Spec.CPU)
		smallest.Memory = min(smallest.Memory, p.Spec.Memory)
	}
	hasFloor := map[object.Ref]bool{}
	for _, a := range f.Lowest {
		hasFloor[a.Workload] = a.RevertFloor > 0
	}
	return slices.ContainsFunc(stopped, func(p *object.Pod) bool {
		isLarger := p.Spec.CPU > smallest.CPU || p.Spec.Memory > smallest.Memory
		return isLarger && !hasFloor[before.WorkloadOf(p)]
	})
}

// spareSlots returns how many further pods of a size a node could take at the peak of the release.
func (b *recorder) spareSlots(n *object.Node, size object.Resource) int {
	if n.Status.Condition != object.NodeReady || n.Spec.Unschedulable || n.Spec.Drain {
		return 0
	}
	load := b.nodes[n.Name]
	slots := n.Status.Pods - load.pods
	if size.CPU > 0 {
		slots = min(slots, int((load.capacity.CPU-load.peak.CPU)/size.CPU))
	}
	if size.Memory > 0 {
		slots = min(slots, int((load.capacity.Memory-load.peak.Memory)/size.Memory))
	}
	return max(0, slots)
}

// quotasHaveRoom reports whether each namespace of a forecast could take a number of further pods of a size at its peak.
func quotasHaveRoom(before *state.Snapshot, f *object.Forecast, pods int, size object.Resource) bool {
	for _, x := range f.Namespaces {
		need := x.Peak
		need.Pods += pods
		need.CPU += object.CPU(pods) * size.CPU
		need.Memory += object.Bytes(pods) * size.Memory
		ns, ok := state.Find[*object.Namespace](before, object.Ref{Kind: object.KindNamespace, Name: x.Namespace})
		if ok && !ns.Spec.Quota.Covers(need) {
			return false
		}
	}
	return true
}

// excludesPods reports whether the pods of a template compete with others for more than CPU and memory.
func excludesPods(t *object.PodTemplate) bool {
	avoids := slices.ContainsFunc(t.Avoid, func(a object.Avoid) bool { return a.Prefer == 0 })
	return avoids || t.HasHostPorts() || len(t.DeviceCounts())+len(t.NamedDevices()) > 0
}
