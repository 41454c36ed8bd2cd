package scheduler

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// placeReplacements places as many pods of a class as their rollout has stopped without a replacement so far. Pods that
// were waiting for room anyway must not take what a rollout has freed for itself.
func (s *Scheduler) placeReplacements(w *writer, c *class, plans *plans, disks *volumeState, limit int) {
	if len(c.queue) == 0 || c.served > 0 {
		return
	}
	x, ok := state.Find[object.Workload](w.v, w.v.WorkloadOf(c.queue[0]))
	if !ok {
		return
	}
	if queue, owed := c.queue, w.v.OwedPods(x); owed > 0 {
		r, _ := x.Rollout()
		s.releaseOlder(w.v, disks.reserved, r.Status.Baseline.Index)
		c.queue = queue[:min(owed, len(queue))]
		s.placeClass(w, c, plans, disks, limit)
		if set, ok := x.(*object.StatefulSet); ok && len(w.unfit) > 0 && w.unfit[len(w.unfit)-1].class == c {
			s.reserveForRevert(w.v, set, w.unfit[len(w.unfit)-1].pods)
		}
		c.queue, c.served = queue, len(c.queue)
	}
}

// revertedClasses returns the classes that a revert waits for, the largest pods first: small ones have more alternatives.
// Among equal pods, those come first whose predecessors free the most. For example, two pods of 1,000 millicores replace
// pods of 1,000 and of 500, and there is room for one. Only the first of them makes room for the other.
func (s *Scheduler) revertedClasses(w *writer, classes []*class) []*class {
	var reverted []*class
	for _, c := range classes {
		if len(c.queue) > 0 && isReverted(w.v, c.queue[0]) {
			reverted = append(reverted, c)
		}
	}
	slices.SortStableFunc(reverted, func(a, b *class) int {
		x, y, growth := a.queue[0], b.queue[0], s.outlookOf(w).growth
		return cmp.Or(compareSizes(requestsOf(y), requestsOf(x)), compareSizes(growth[x.Owner], growth[y.Owner]))
	})
	return reverted
}

// areSurgePods reports whether the outlook guards all of some classes, and their workloads have lost no pod. A pod that
// only borrows room must not get ahead of one that is down.
func (s *Scheduler) areSurgePods(w *writer, classes []*class) bool {
	return !slices.ContainsFunc(classes, func(c *class) bool {
		x, ok := state.Find[object.Workload](w.v, w.v.WorkloadOf(c.queue[0]))
		return !ok || w.v.OwedPods(x) > 0 || !s.outlookOf(w).guards(c.queue[0])
	})
}

// placeReverted places the first pod of each class that a revert waits for, ahead of all others. Surge pods may take any
// node. Otherwise, a pod has to return to its former node, and those that cannot do so take the room that remains.
func (s *Scheduler) placeReverted(w *writer, classes []*class, plans *plans, disks *volumeState, limit int) {
	reverted := s.revertedClasses(w, classes)
	anywhere := s.areSurgePods(w, reverted)
	for _, c := range reverted {
		node := "" // any
		if !anywhere {
			node = plans.plannedNode(c.queue[0])
		}
		if (anywhere || node != "") && s.kernel.fitsSoon(w.v, c, node) {
			s.placeFirst(w, c, plans, disks, limit)
		}
	}
}

// placeFirst places the replacements of a class, or else its first pod.
func (s *Scheduler) placeFirst(w *writer, c *class, plans *plans, disks *volumeState, limit int) {
	queue := c.queue
	if s.placeReplacements(w, c, plans, disks, limit); c.served == 0 {
		c.queue = queue[:1]
		s.placeClass(w, c, plans, disks, limit)
		c.queue, c.served = queue, 1
	}
}

// releaseOlder ends the reservations of the pods that lacked room at an index, and wait for that of others now.
func (s *Scheduler) releaseOlder(v *state.Snapshot, reserved map[object.Ref]*reservation, index uint64) {
	for volume := range reserved {
		for p := range v.PodsMounting(volume) {
			if p.Spec.Node == "" && p.Created <= index && p.Status.Wait != object.WaitVolume {
				s.release(reserved, p)
			}
		}
	}
}

// reserveForRevert keeps the room of the proven version beside the data of members whose new version does not fit there.
func (s *Scheduler) reserveForRevert(v *state.Snapshot, set *object.StatefulSet, unfit []*object.Pod) {
	proven, ok := state.Find[*object.Template](v, object.Ref{Kind: object.KindTemplate, Namespace: set.Namespace, Name: set.Status.Kept})
	for _, p := range unfit {
		if n := s.kernel.nodeIndex(v.DataNode(p.Namespace, p.Spec.Volumes)); ok && n >= 0 && p.Spec.Template != proven.Name {
			s.reserveOn(n, p.Ref(), &proven.Spec)
		}
	}
}

// leavesRoom reports whether other pods can count on the room of a pod that is stopping. A workload that is rolling out
// needs it for the successor.
func leavesRoom(v *state.Snapshot, p *object.Pod) bool {
	set, ok := state.Find[object.Workload](v, v.WorkloadOf(p))
	n, exists := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
	if !ok || !exists || p.IsRun() || p.Spec.Preempted || v.OwedPods(set) == 0 {
		return true
	}
	for next := range v.PodsFor(set.Ref()) {
		if p.Owner.Kind == object.KindReplicaSet && next.Spec.Node == "" && !next.Spec.Stop && v.Template(next) != nil && v.Template(next).Preempt {
			return true // the successor must wait for this room, instead of preempting other pods
		}
	}
	want, _ := set.Pods()
	surplus := p.Owner.Kind == object.KindStatefulSet && p.Spec.Ordinal >= want || p.Owner.Kind == object.KindReplicaSet && v.BoundPods(set.Ref()) >= want
	return surplus || !set.Template().NodeFilter(p.Owner.Kind)(n)
}
