package recovery

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// endJobs drops the runs that were waiting or have come due since the state was saved, because they may have been
// carried out. A run that was active can still end with the results that its nodes report. The job controller
// refuses the runs that unfinished revisions ask for.
func endJobs(v *state.Snapshot, c *object.Changeset) error {
	for job := range state.All[*object.Job](v, object.KindJob) {
		status := job.Status
		if due := lastDue(job, c.Time); !due.IsZero() {
			status.Miss(due, object.StopRecovered, job.Spec.History)
		}
		skipDue(&status.Clock, c.Time)
		if waiting := job.WaitingByHand(); len(waiting) > 0 {
			status.Hand = waiting[len(waiting)-1].ID
		}
		status.Recovered = status.Phase == object.JobRunning
		next := *job
		next.Status = status
		replace(c, job, &next)
		for p := range v.PodsOf(job.Ref()) {
			if p.Spec.Node == "" && !p.Terminal() && !p.Spec.Stop {
				c.Update(p, p.Stopped(object.StopRecovered))
			}
		}
	}
	return nil
}

// lastDue returns the newest scheduled time that a job has not started a run for, or the zero time.
func lastDue(job *object.Job, now time.Time) time.Time {
	clock := &job.Status.Clock
	if schedule, late, ok := job.Spec.Clock(); ok && !clock.Seen.IsZero() {
		if due := schedule.Due(clock.Seen, now, late); !due.Run.IsZero() {
			return due.Run
		} else if due.Missed > 0 {
			return due.Seen
		}
	}
	return clock.Waits
}

// SkippedRuns describes the runs of a job that a recovery does not start or continue.
func SkippedRuns(job *object.Job, now time.Time) (runs []string) {
	if job.Status.Phase == object.JobRunning {
		runs = append(runs, "a run was active; it starts no more pods")
	}
	if job.Spec.ByApply() && job.Spec.Run != "" && job.Spec.Run != job.Status.Asked {
		runs = append(runs, "the run for "+job.Spec.Run+" had not begun")
	}
	for _, h := range job.WaitingByHand() {
		runs = append(runs, "the run "+h.ID+" was queued")
	}
	if due := lastDue(job, now); !due.IsZero() {
		runs = append(runs, "it has come due, last at "+due.UTC().Format(time.RFC3339))
	}
	return runs
}
