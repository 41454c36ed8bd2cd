package controller

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestDeadlineEndsTheWholeRun(t *testing.T) {
	w := newWorld(t, 3)
	made := w.recordPods()
	job := migrate("long:1", func(j *object.Job) { j.Spec.Retries, j.Spec.Deadline = 6, object.Duration(30*time.Second) })
	w.waitForPhase(w.commit(one(job)), object.RevisionReverted)
	w.ran(made, "migrate-1-0")
	if took := w.now.Sub(epoch); took < 30*time.Second || took > 2*time.Minute {
		t.Errorf("the run ended after %s", took)
	}
}

func TestRetriesInPlaceAreCounted(t *testing.T) {
	w := newWorld(t, 3)
	made := w.recordPods()
	job := migrate("crash:1", func(j *object.Job) { j.Spec.Retries, j.Spec.RetryInPlace = 2, true })
	w.waitForPhase(w.commit(one(job)), object.RevisionReverted)
	w.ran(made, "migrate-1-0")
}
