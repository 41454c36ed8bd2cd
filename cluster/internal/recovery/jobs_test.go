package recovery

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// The former masters may have started the runs that were queued, or that came due after the state was saved.
func TestDueAndQueuedRunsAreSkipped(t *testing.T) {
	saved := time.Date(2026, time.March, 1, 2, 0, 0, 0, time.UTC)
	now := saved.Add(70 * time.Minute) // early enough to make up for a run that was merely missed
	job := &object.Job{
		Meta:   object.Meta{Kind: object.KindJob, Namespace: "shop", Name: "bill"},
		Spec:   object.JobSpec{Schedule: "03:00", Hand: []object.JobHand{{ID: "first"}}},
		Status: object.JobStatus{Clock: object.JobClock{Schedule: "03:00 ", Seen: saved}},
	}
	store, c := state.New(), object.Changeset{Time: saved}
	c.Create(job)
	if _, err := store.Apply(1, c); err != nil {
		t.Fatal(err)
	}
	if runs := SkippedRuns(job, now); len(runs) != 2 {
		t.Errorf("the preview has %q, want the queued run and the scheduled one", runs)
	}

	v, err := Prepare(store.Snapshot(), Request{Recovery: object.Recovery{Time: now, Index: 100}}, 100, now)
	if err != nil {
		t.Fatal(err)
	}
	job, _ = state.Find[*object.Job](v, job.Ref())
	schedule, late, _ := job.Spec.Clock()
	if due := schedule.Due(job.Status.Clock.Seen, now.Add(time.Minute), late); !due.Run.IsZero() || job.NextByHand() != nil {
		t.Errorf("the job would still run: %+v", job.Status)
	}
	if due := schedule.Due(job.Status.Clock.Seen, now.Add(24*time.Hour), late); due.Run.IsZero() {
		t.Error("the job does not run on the next day")
	}
	if runs := job.Status.Runs; len(runs) != 1 || runs[0].Phase != object.JobMissed {
		t.Errorf("the job's history is %+v, want one missed run", runs)
	}
}
