package scheduler

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// writeProgress adds to the running revisions which pods of their start orders have got room in this round, and
// which pods were preempted. A victim may be gone before a controller could see it.
func (w *writer) writeProgress(revisions *runningRevisions) {
	if len(w.orders.list)+len(w.Preempted) == 0 {
		return
	}
	victims, lost := w.victimsByRevision(revisions.in(w.v)), w.lostPods()
	for _, r := range revisions.followed(w.v, w.now) {
		status := r.Status
		for _, o := range w.orders.list {
			if o.revision == r && slices.ContainsFunc(o.started, func(b byte) bool { return b != 0 }) {
				status.Started = o.started
			}
		}
		if len(victims[r]) > 0 {
			status.NoteVictims(&r.Spec, victims[r])
		}
		noted := map[object.Ref]bool{}
		for _, x := range w.Preempted {
			workload, ok := state.Find[object.Workload](w.v, x.Workload)
			if _, promised := r.Spec.Promised(x.Workload); ok && promised && !noted[x.Workload] && !r.Status.Phase.Final() {
				noted[x.Workload] = true
				want, _ := workload.Pods()
				status.NoteReadiness(object.Availability{Workload: x.Workload, Ready: readyWithout(w.v, x.Workload, lost), Want: want, At: object.Duration(w.now.Sub(r.Spec.Time))})
			}
		}
		if !reflect.DeepEqual(&status, &r.Status) {
			w.Changes.SetStatus(r, &status)
		}
	}
}

// victimsByRevision assigns each preemption of the round to the revision whose pod gets the room, or else to the one
// whose pod loses it.
func (w *writer) victimsByRevision(running []*object.Revision) map[*object.Revision][]object.Preemption {
	if len(w.Preempted) == 0 {
		return nil
	}
	by := map[object.Ref]*object.Revision{} // by workload
	for _, r := range running {
		for _, x := range r.Status.Victims { // their replacements may preempt in turn
			by[x.Workload] = r
		}
	}
	for _, r := range running {
		for _, x := range r.Status.Awaits {
			by[x.Workload] = r
		}
		for _, workload := range r.Status.Opened {
			by[workload] = r
		}
	}
	out := map[*object.Revision][]object.Preemption{}
	for _, x := range w.Preempted {
		if job, ok := state.Find[*object.Job](w.v, x.ForWorkload); ok && !job.Spec.ByApply() {
			continue // no plan shows its runs
		}
		if r := cmp.Or(by[x.ForWorkload], by[x.Workload]); r != nil {
			out[r] = append(out[r], x)
		}
	}
	return out
}

// lostPods returns the victims of the round.
func (w *writer) lostPods() map[object.Ref]bool {
	lost := make(map[object.Ref]bool, len(w.Preempted))
	for _, x := range w.Preempted {
		lost[x.Pod] = true
	}
	return lost
}

// readyWithout returns how many ready pods a workload has apart from some.
func readyWithout(v *state.Snapshot, workload object.Ref, lost map[object.Ref]bool) (ready int) {
	for p := range v.PodsFor(workload) {
		if p.Status.Ready && !p.Spec.Stop && !lost[p.Ref()] {
			ready++
		}
	}
	return ready
}
