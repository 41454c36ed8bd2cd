package view

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// A job that goes on and on under a release says after ten minutes how long it has run,
// and how to end it.
func TestLongJobUnderARelease(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	job := &object.Job{Meta: object.Meta{Kind: object.KindJob, Namespace: "shop", Name: "migrate", Version: 7}, Spec: object.JobSpec{Replicas: 2, Run: "shop-3"},
		Status: object.JobStatus{Observed: 7, Asked: "shop-3", Run: "shop-3", Number: 8, Phase: object.JobRunning, Begun: 2, Since: now,
			Open: []object.JobTry{{Index: 1, Try: 2, Pod: "migrate-8-1-2"}}}}
	rev := &object.Revision{Meta: object.Meta{Kind: object.KindRevision, Name: "shop-3"}, Spec: object.RevisionSpec{Stack: "shop", Number: 3, Waves: 1, Time: now,
		Changes: []object.RevisionChange{{Op: object.OpUpdate, Ref: job.Ref(), Wave: 1, Runs: true}}},
		Status: object.RevisionStatus{Phase: object.RevisionRunning, Wave: 1, Opened: []object.Ref{job.Ref()}}}
	var out bytes.Buffer
	g := NewProgress(&out, display.Options{})
	progressAfter := func(after time.Duration) string {
		out.Reset()
		if err := g.Update(Rollout{Revision: rev, Objects: []object.Object{job}, Now: now.Add(after)}); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	if got := progressAfter(9 * time.Minute); !strings.Contains(got, "run 8, 1/2 succeeded") || strings.Contains(got, "berth delete") {
		t.Errorf("after nine minutes: %s", got)
	}
	if got := progressAfter(11 * time.Minute); !strings.Contains(got, "has run for more than 10m") || !strings.Contains(got, "berth delete -n shop migrate-8-1-2") {
		t.Errorf("after eleven minutes: %s", got)
	}
	if got := progressAfter(12*time.Minute + time.Second); strings.Count(got, "\n") > 1 {
		t.Errorf("it is said again and again: %s", got)
	}
	job.Status.Phase, job.Status.Served, job.Status.Ended = object.JobSucceeded, "shop-3", now.Add(12*time.Minute)
	if got := progressAfter(13 * time.Minute); !strings.Contains(got, "Modifications complete") {
		t.Errorf("in the end: %s", got)
	}
}

// Who asks how a job stands reads what its run waits for, what went wrong and what comes.
func TestHowAJobStands(t *testing.T) {
	now := time.Date(2026, 12, 23, 12, 0, 0, 0, time.UTC)
	job := &object.Job{Meta: object.Meta{Kind: object.KindJob, Namespace: "shop", Name: "backup"}, Spec: object.JobSpec{Replicas: 1, Schedule: "03:00", TimeZone: "Europe/Berlin", Hand: []object.JobHand{{ID: "now"}, {ID: "later"}}},
		Status: object.JobStatus{Run: "hand/now", Hand: "now", Number: 9, Phase: object.JobRunning, Begun: 1, Since: now.Add(-time.Minute), Open: []object.JobTry{{Pod: "backup-9-0", Try: 1}},
			Runs: []object.JobRun{
				{Number: 8, Run: "clock/2026-12-22T02:00:00Z", Phase: object.JobFailed, Since: now.Add(-34 * time.Hour), Ended: now.Add(-33 * time.Hour), Message: "disk full"},
				{Run: "clock/2026-12-23T02:00:00Z", Phase: object.JobMissed, Message: "1 run came due while there was no leader"},
			}}}
	pod := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "shop", Name: "backup-9-0", Owner: job.Ref()}, Status: object.PodStatus{Phase: object.PodPending, Reason: object.ReasonUnplaceable, Message: "0 of 3 nodes fit"}}
	var out bytes.Buffer
	if err := Job(&out, job, []*object.Pod{pod}, now, display.Options{}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"run 9 has run for 1m", "backup-9-0: unplaceable: 0 of 3 nodes fit", "berth delete -n shop backup-9-0", "1 run on request waits", "Thu 2026-12-24 03:00", "Sat 2026-12-26 03:00 CET",
		"run 8 failed after 1h", "disk full", "missed, due 2026-12-23T02:00:00Z"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not said:\n%s", want, out.String())
		}
	}
}
