package scheduler

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestARevisionRecordsItsVictims(t *testing.T) {
	low, high := withBudget("low", 2, 0), pendingPod("high-0", 1000)
	for name, c := range map[string]struct {
		edit                   func(*object.Revision)
		preemptions, unplanned int
	}{
		"another pod of a planned workload": {func(r *object.Revision) {
			r.Spec.Victims = []object.PlannedVictim{{Pod: podRef("low-7"), Workload: low.Ref()}}
		}, 1, 0},
		"one that the author may not read": {func(r *object.Revision) { r.Spec.UnnamedVictims = 1 }, 1, 0},
		"one that was not planned":         {func(*object.Revision) {}, 1, 1},
		"one more than planned": {func(r *object.Revision) {
			r.Spec.Victims = []object.PlannedVictim{{Pod: podRef("low-7"), Workload: low.Ref()}}
			r.Status.Preemptions, r.Status.Victims = 1, []object.Victim{{Pod: podRef("low-7"), Workload: low.Ref()}}
		}, 2, 1},
		"one for a workload of another revision": {func(r *object.Revision) { r.Status.Opened = nil }, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			first, second := runningPod("low-0", "n1", 1000), runningPod("low-1", "n2", 1000)
			first.Owner, second.Owner = low.Ref(), low.Ref()
			w := withRevision(t, func(r *object.Revision) {
				r.Spec.Promise, r.Status.Opened = []object.Availability{{Workload: low.Ref(), Ready: 1, Want: 2}}, []object.Ref{high.Owner}
				c.edit(r)
			}, low.Clone(), first, second, high.Clone())
			r := New().Place(w.v(), t0, 0)
			if batches := split(r.Changes, func(object.Ref) bool { return true }); len(batches) != 1 {
				t.Errorf("the preemption and its record are in %d batches", len(batches))
			}
			w.apply(r.Changes)
			rev, _ := state.Find[*object.Revision](w.v(), object.Ref{Kind: object.KindRevision, Name: "shop-1"})
			if st := rev.Status; st.Preemptions != c.preemptions || len(st.Victims) != c.preemptions || st.UnplannedPreemptions != c.unplanned {
				t.Errorf("%d preemptions, %d unplanned: %+v", st.Preemptions, st.UnplannedPreemptions, st.Victims)
			}
			if seen, _ := rev.Status.LowestOf(low.Ref()); seen.Ready != 1 || seen.Want != 2 {
				t.Errorf("the lowest readiness is %+v", rev.Status.Lowest)
			}
		})
	}
}
