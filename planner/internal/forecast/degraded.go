package forecast

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// addDegraded adds the workloads that a successful plan leaves degraded. Their pods count as unplaced only if the
// workload lacks more pods than before.
func (r *simulation) addDegraded(after *state.Snapshot, f *object.Forecast) {
	if f.Outcome != OutcomeHealthy || len(r.revisions) == 0 {
		return
	}
	for _, ref := range r.revisions {
		rev, _ := state.Find[*object.Revision](after, ref)
		f.Degraded = append(f.Degraded, rev.Status.Degraded...)
	}
	workloads := map[object.Ref]object.Ref{} // by pod
	for _, s := range r.log.tenants.shortages {
		for _, pod := range s.pods {
			workloads[pod] = s.workload
		}
	}
	f.Unplaced = slices.DeleteFunc(f.Unplaced, func(u object.Unplaced) bool {
		if pod, ok := after.Get(u.Pod); ok {
			workloads[u.Pod] = after.WorkloadOf(pod)
		}
		w := r.log.workloads[workloads[u.Pod]]
		return w != nil && w.existed && w.want-w.ready <= w.before.Want-w.before.Ready
	})
}
