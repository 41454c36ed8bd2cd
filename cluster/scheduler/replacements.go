package scheduler

import (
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
	if !ok || !x.Ref().Kind.Rolls() {
		return
	}
	r, _ := x.Rollout()
	if r.Status.Baseline == nil || r.Status.Phase != object.RolloutProgressing {
		return
	}
	owed := r.Status.Baseline.Bound - w.v.BoundPods(x.Ref())
	if queue := c.queue; owed > 0 {
		s.releaseOlder(w.v, disks.reserved, r.Status.Baseline.Index)
		c.queue = queue[:min(owed, len(queue))]
		s.placeClass(w, c, plans, disks, limit)
		c.queue, c.served = queue, len(c.queue)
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
