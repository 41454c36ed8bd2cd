package forecast

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Activity is what has happened to a deployment, a stateful set or a job during some time.
type Activity struct {
	MinReplicas, MaxReplicas int
	MinReady                 int
	Decisions                []object.ScaleStatus // that changed the number of pods

	Starts                              []time.Time // of the runs of a job
	Succeeded, Failed, Stopped, Skipped int
}

// activeKinds are the kinds that have an Activity.
var activeKinds = []object.Kind{object.KindDeployment, object.KindStatefulSet, object.KindJob}

// activities has an Activity for each workload.
type activities map[object.Ref]*Activity

func newActivities(v *state.Snapshot) activities {
	all := activities{}
	for _, kind := range activeKinds {
		for w := range state.All[object.Workload](v, kind) {
			all.of(w)
		}
	}
	return all
}

// of returns the activity of a workload, which includes its present numbers of pods.
func (all activities) of(w object.Workload) *Activity {
	want, have := w.Pods()
	a := all[w.Ref()]
	if a == nil {
		a = &Activity{MinReplicas: want, MinReady: have.Ready}
		all[w.Ref()] = a
	}
	a.MinReplicas, a.MaxReplicas, a.MinReady = min(a.MinReplicas, want), max(a.MaxReplicas, want), min(a.MinReady, have.Ready)
	return a
}

func (all activities) record(e *state.Event) {
	switch after := e.After.(type) {
	case *object.Job:
		a := all.of(after)
		if before, ok := e.Before.(*object.Job); ok {
			a.recordRuns(&before.Status, &after.Status)
		}
	case *object.Deployment, *object.StatefulSet:
		w := after.(object.Workload)
		a := all.of(w)
		if before, ok := e.Before.(object.Workload); ok {
			was, _ := before.Rollout()
			is, _ := w.Rollout()
			if x, y := was.Status.Scale, is.Status.Scale; x != nil && y != nil && is.Autoscale != nil && x.Replicas != y.Replicas {
				a.Decisions = append(a.Decisions, *y)
			}
		}
	}
}

func (a *Activity) recordRuns(before, after *object.JobStatus) {
	a.Skipped += max(0, after.Clock.Skipped-before.Clock.Skipped)
	if after.Number != before.Number {
		a.Starts = append(a.Starts, after.Since)
	} else if after.Phase == before.Phase {
		return
	}
	switch after.Phase {
	case object.JobSucceeded:
		a.Succeeded++
	case object.JobFailed:
		a.Failed++
	case object.JobStopped:
		a.Stopped++
	}
}
