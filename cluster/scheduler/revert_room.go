package scheduler

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A release may lower the requests of a pod that can run only beside its data. A revert needs the difference, so until the
// release has ended, only its own pods may use that room. They give it back if they are reverted.

// heldRoom is that difference for one pod.
type heldRoom struct {
	*reservation
	by *object.Revision
}

// holdForReverts takes the room that running releases and reverts may have to give back, until the end of the round.
func (s *Scheduler) holdForReverts(v *state.Snapshot) {
	s.held = nil
	for _, rev := range s.running.in(v) {
		for i := range rev.Spec.Changes {
			c := &rev.Spec.Changes[i]
			earlier := object.TemplateOf(c.Before.Object)
			if rev.Spec.Cause == object.CauseRevert {
				earlier = object.TemplateOf(c.After.Object)
			}
			if earlier == nil || len(earlier.Volumes) == 0 || !c.Ref.Kind.Rolls() {
				continue
			}
			w, ok := state.Find[object.Workload](v, c.Ref)
			if !ok {
				continue
			}
			// The pods have the current template, or the one that the revision has found.
			if mayAskLess(w.Template(), earlier) || mayAskLess(object.TemplateOf(c.Before.Object), earlier) {
				s.holdDifference(v, rev, w, earlier)
			}
		}
	}
}

// mayAskLess reports whether a template is unknown, or requests less CPU or memory than an earlier one.
func mayAskLess(t, earlier *object.PodTemplate) bool {
	if t == nil {
		return true
	}
	cpu, memory := t.Asks()
	earlierCPU, earlierMemory := earlier.Asks()
	return cpu < earlierCPU || memory < earlierMemory
}

// holdDifference takes what an earlier template of a workload requests beyond what the writers of its volumes have now.
func (s *Scheduler) holdDifference(v *state.Snapshot, rev *object.Revision, w object.Workload, earlier *object.PodTemplate) {
	workload := w.Ref()
	cpu, memory := earlier.Asks()
	volumes, seen := slices.Collect(v.VolumesOf(workload)), map[string]bool{"": true}
	for _, m := range earlier.Persistent() {
		if x, ok := state.Find[*object.PersistentVolume](v, m.Ref(workload.Namespace)); ok && !m.ReadOnly {
			volumes = append(volumes, x)
		}
	}
	for _, x := range volumes {
		pod, n := object.Ref{Kind: object.KindPod, Namespace: x.Namespace, Name: x.Spec.Writer.Pod}, s.kernel.nodeIndex(x.OnDisk())
		if n < 0 || seen[pod.Name] || x.Destroyed() || !object.UsesVolume(w, x) {
			continue
		}
		hasCPU, hasMemory := w.Template().Asks() // this is reserved while the volume has no writer
		if p, ok := state.Find[*object.Pod](v, pod); ok && p.Spec.Node == x.OnDisk() && !p.Terminal() {
			hasCPU, hasMemory = p.Spec.CPU, p.Spec.Memory
		}
		if seen[pod.Name] = true; hasCPU < cpu || hasMemory < memory {
			rest := object.Container{Resources: object.Resources{CPU: max(0, cpu-hasCPU), Memory: max(0, memory-hasMemory)}}
			s.held = append(s.held, heldRoom{s.reserveOn(n, pod, &object.PodTemplate{Containers: []object.Container{rest}}), rev})
		}
	}
}

// lendHeldRoom frees the room that the release of a pod holds, and takes that of other releases back.
func (s *Scheduler) lendHeldRoom(p *object.Pod) {
	for _, h := range s.held {
		own := s.running.byStack[p.Stack]
		switch lends := own != nil && own.Created == h.by.Created && own.Spec.Cause != object.CauseRevert; {
		case lends && !h.ended:
			h.ended = s.kernel.unbind(h.class, h.node)
		case !lends && h.ended:
			s.kernel.bind(h.class, h.node)
			h.ended = false
		}
	}
}
