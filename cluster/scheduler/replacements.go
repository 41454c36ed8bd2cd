package scheduler

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// placeReplacements places as many pods of a class as their rollout has stopped without a replacement so far. Pods that
// were waiting for room anyway must not take what a rollout has freed for itself.
func (s *Scheduler) placeReplacements(w *writer, c *class, plans *plans, disks *volumeState, limit int) {
	if len(c.queue) == 0 {
		return
	}
	x, ok := state.Find[object.Workload](w.v, w.v.WorkloadOf(c.queue[0]))
	if !ok || !x.Ref().Kind.Rolls() {
		return
	}
	r, _ := x.Rollout()
	if r.Status.Baseline == nil || r.Status.Phase != object.RolloutProgressing {
		return
	}
	owed := r.Status.Baseline.Ready - boundPods(w.v, x.Ref())
	if queue := c.queue; owed > 0 {
		c.queue = queue[:min(owed, len(queue))]
		s.placeClass(w, c, plans, disks, limit)
		c.queue, c.served = queue, len(c.queue)
	}
}

// boundPods counts the live pods of a workload that have a node.
func boundPods(v *state.Snapshot, of object.Ref) (n int) {
	if of.Kind.Owns() == object.KindPod {
		return v.PodSet(of).Count(state.PodLive) - v.PodSet(of).Count(state.PodUnbound)
	}
	for set := range v.Owned(of) {
		n += boundPods(v, set.Ref())
	}
	return n
}
