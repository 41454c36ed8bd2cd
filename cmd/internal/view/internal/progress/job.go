package progress

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// EndRun returns the command that stops a job's run.
func EndRun(job *object.Job) string {
	pod := fmt.Sprintf("%s-%d-0", job.Name, job.Status.Number)
	for _, x := range job.Status.Open {
		if x.Ended.IsZero() {
			pod = x.Pod
			break
		}
	}
	return "berth delete -n " + job.Namespace + " " + pod
}

// longRun is how long a rollout waits for a job before it shows how to stop it.
const longRun = 10 * time.Minute

// jobState returns the progress of the run that a revision waits for.
func jobState(job *object.Job, phase int, now time.Time) (int, string) {
	st := &job.Status
	switch {
	case st.Observed < job.Version || !job.Spec.ByApply() || job.Spec.Run == "":
		return phase, ""
	case job.Health().State == object.HealthOK:
		return Done, ""
	case st.Phase == "" || st.Asked != job.Spec.Run:
		return Open, "waits for the previous run to finish"
	}
	text := fmt.Sprintf("run %d, %d/%d succeeded", st.Number, st.Succeeded(), job.Spec.Replicas)
	if took := now.Sub(st.Since); st.Phase == object.JobRunning && took >= longRun {
		text += fmt.Sprintf("; it has run for more than %s. To stop it and revert this revision: %s", phrase.Duration(took.Truncate(longRun)), EndRun(job))
	}
	return Open, text
}
