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
		run.Owner = job.Ref()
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

// Which old pod a rolling update stops first depends on which new ones become available together.
func TestAPodWaitsForItsOwnRolloutOnlyIfThatGoesOn(t *testing.T) {
	for available, want := range map[int]string{1: "", 2: "middle-1>n2"} {
		d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "default", Name: "web", Stack: "shop"}}
		d.Spec.Replicas, d.Spec.Update.Strategy = 1, "rolling"
		d.Status = object.RolloutStatus{Phase: object.RolloutProgressing, Set: "middle", Available: available}
		objects := []object.Object{d}
		for _, name := range []string{"low", "middle"} {
			objects = append(objects, &object.ReplicaSet{Meta: object.Meta{Kind: object.KindReplicaSet, Namespace: "default", Name: name, Owner: d.Ref()}})
		}
		for _, p := range []*object.Pod{runningPod("low-0", "n1", 900), runningPod("middle-0", "n2", 400), pendingPod("middle-1", 400)} {
			p.Stack, p.CreatedAt = "shop", t0
			objects = append(objects, p)
		}
		w := withRevision(t, func(r *object.Revision) { r.Spec.Placements = map[string]string{"default/middle-1": "n1"} }, objects...)
		if got := places(New().Place(w.v(), w.pod("middle-1").CreatedAt, 0)); got != want {
			t.Errorf("with %d available pods, placed %q, want %q", available, got, want)
		}
	}
}
