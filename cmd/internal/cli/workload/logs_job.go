package workload

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// isRunLost reports whether the last run of a job has failed because of a pod's node, or because a pod has disappeared.
func isRunLost(job *object.Job) bool {
	reasons := []string{object.ReasonNodeLost, object.ReasonNodeResources, "gone"}
	return job.Status.Phase == object.JobFailed && slices.Contains(reasons, job.Status.Reason)
}

// logsOfJob prints the logs of a job's last run. A lost run is an error, even if some of its pods have logs.
func logsOfJob(s *cli.Session, cl *client.Client, job *object.Job, o client.LogOptions) error {
	if !isRunLost(job) {
		return logsOfMany(s, cl, job.Ref(), nil, job, o)
	}
	o.Follow = false
	if err := logsOfMany(s, cl, job.Ref(), nil, job, o); err != nil {
		fmt.Fprintln(s.Stderr, err)
	}
	e := object.Errorf(object.CodeNotFound, job.Ref(), "run %d was lost: %s", job.Status.Number, job.Status.Message)
	e.Hint = "It may have done some or all of its work. Check that before you run it again."
	return e
}

// explainMissingLog says why no pod of a job's last run has a log. The job's status decides, because pods that were lost or
// stopped get deleted. It returns an error if a log is gone, unless the command is to follow later pods.
func explainMissingLog(s *cli.Session, job *object.Job, follow bool) error {
	st := &job.Status
	hadEarlierPod := func(x object.JobTry) bool { return x.Try > 1 || x.Preemptions > 0 || !x.Ended.IsZero() }
	var why string
	switch {
	case isRunLost(job): // logsOfJob reports the loss
		fmt.Fprintf(s.Stderr, "The log of %s is not available.\n", job.Ref())
		return nil
	case st.Phase != object.JobRunning:
		why = phrase.RunResult(st.Newest())
	case st.Reason != "" || st.Succeeded() > 0 || slices.ContainsFunc(st.Open, hadEarlierPod):
		why = fmt.Sprintf("run %d continues, but an earlier pod of it was lost or has ended", st.Number)
	default:
		fmt.Fprintf(s.Stderr, "Run %d of %s has no log yet.\n", st.Number, job.Ref())
		return nil
	}
	if st.Message != "" {
		why += ": " + st.Message
	}
	e := object.Errorf(object.CodeNotFound, job.Ref(), "no log is available; %s", why)
	if follow && !object.IsOneOff(job) {
		fmt.Fprintln(s.Stderr, e)
		return nil
	}
	e.Hint = fmt.Sprintf("See its events: berth describe -n %s job/%s", job.Namespace, job.Name)
	return e
}
