package forecast

import (
	"cmp"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// runTime returns how long a pod ran until it succeeded; 0 if it has not, or the time is unknown.
func runTime(st *object.PodStatus) time.Duration {
	if st.Phase != object.PodSucceeded || st.Started.IsZero() {
		return 0
	}
	var end time.Time
	for i := range st.Containers {
		end = latest(end, st.Containers[i].Finished)
	}
	return max(0, end.Sub(st.Started))
}

// endTime returns when a pod that starts now and runs to its end will have succeeded: after the
// duration of its last run, or at once if that is unknown.
func (f *fleet) endTime(p *object.Pod, now time.Time) time.Time {
	took := f.history.lastRun(p.Ref())
	if slices.Contains(f.stacks, p.Stack) {
		f.runs = append(f.runs, object.RunTime{Pod: p.Ref(), Took: object.Duration(took)})
	}
	return now.Add(took)
}

// jobRun identifies a run of a job.
type jobRun struct {
	job    object.Ref
	number int
}

// firstRunTime is how long the first run of a job is assumed to go on at least. It is longer than a rollout waits for room.
const firstRunTime = time.Minute

// noteOngoingRun estimates the time for which the pods of a run keep their room, if the run has begun by hand or by a
// schedule. No apply waits for such a run, so a plan must not rely on its early end.
func (f *fleet) noteOngoingRun(v *state.Snapshot, p *object.Pod) {
	job, ok := state.Find[*object.Job](v, p.Owner)
	if !ok || job.Status.Phase != object.JobRunning || job.RunsForApply() {
		return
	}
	f.ongoing[jobRun{p.Owner, job.Status.Number}] = max(cmp.Or(job.Status.Took.D(), firstRunTime), f.from.Sub(job.Status.Since))
}

// isAwaited reports whether the plan's revision waits for the end of a pod that runs already,
// because a revision that is not healthy yet has started it.
func (f *fleet) isAwaited(v *state.Snapshot, p *object.Pod) bool {
	return slices.Contains(f.stacks, p.Stack) && len(v.RevisionsSinceHealthy(p.Stack)) > 0 && v.Expand(p).RunsToEnd()
}

// runTimes returns the durations of the plan's pods that run to their end, ordered by pod.
func (f *fleet) runTimes() []object.RunTime {
	slices.SortFunc(f.runs, func(a, b object.RunTime) int { return a.Pod.Compare(b.Pod) })
	return slices.CompactFunc(f.runs, func(a, b object.RunTime) bool { return a.Pod == b.Pod })
}

// lastRuns returns the last runs of the jobs that the plan changes, in the order of its changes.
func lastRuns(v *state.Snapshot, p *object.Plan) []object.LastRun {
	var out []object.LastRun
	for i := range p.Changes {
		c := &p.Changes[i]
		if job, ok := state.Find[*object.Job](v, cmp.Or(c.From, c.Ref)); ok && job.Status.Phase != "" && !c.After.IsZero() {
			out = append(out, object.LastRun{Job: c.Ref, Run: job.Status.Newest()})
		}
	}
	return out
}
