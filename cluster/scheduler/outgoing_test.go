package scheduler

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A revision runs a failed job again without having a change for it.
func TestAPodWaitsForAJobThatARevisionHasInherited(t *testing.T) {
	for served, waits := range map[string]bool{"": true, "shop-1": false} { // after its success, it runs only by hand
		job := &object.Job{Meta: object.Meta{Kind: object.KindJob, Namespace: "default", Name: "migrate", Stack: "shop"}, Spec: object.JobSpec{Run: "shop-1"}}
		run := runningPod("low-0", "n1", 1000)
		run.Owner, run.Stack = job.Ref(), job.Stack
		w := ordered(t, nil, job, run, runningPod("middle-0", "n2", 1000), pendingPod("middle-1", 1000))
		job, _ = state.Find[*object.Job](w.v(), job.Ref())
		var c object.Changeset
		c.SetStatus(job, &object.JobStatus{Observed: job.Version, Served: served})
		w.apply(c)
		w.placeAll()
		if st := w.pod("middle-1").Status; (st.Message == WaitsForRollouts) != waits {
			t.Errorf("when the job has served %q, the pod is %s: %s", served, st.Reason, st.Message)
		}
	}
}
