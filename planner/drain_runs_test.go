package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestDrainWaitsForRunningJobs(t *testing.T) {
	const ran = 2 * time.Minute
	for name, x := range map[string]struct{ last, took, duration time.Duration }{
		"as long as the last run":  {last: 10 * time.Minute, took: 10 * time.Minute, duration: 8 * time.Minute},
		"a long run":               {last: 5 * time.Hour, took: 5 * time.Hour, duration: 5*time.Hour - ran},
		"the first run":            {},
		"longer than the last run": {last: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 2)
			template := deployment("backup", "app:1", 1).Spec.Pod
			job := &object.Job{Meta: meta(object.KindJob, "backup"), Spec: object.JobSpec{Replicas: 1, Pod: template},
				Status: object.JobStatus{Phase: object.JobRunning, Number: 1, Begun: 1, Took: object.Duration(x.last), Open: []object.JobTry{{Try: 1, Pod: "backup-1-0"}}}}
			pod := &object.Pod{Meta: meta(object.KindPod, "backup-1-0"), Spec: object.PodSpec{Template: "t", Node: "node-1"}, Status: object.PodStatus{Phase: object.PodRunning, Started: c.now.Add(-ran)}}
			pod.Owner = job.Ref()
			add(t, c.store, "", job, &object.Template{Meta: meta(object.KindTemplate, "t"), Spec: template}, pod)
			drain := func(name string) object.Forecast {
				p := object.Plan{Cause: object.OperationDrain, Operation: &object.Operation{Name: object.OperationDrain, On: []object.Ref{node(name).Ref()}}}
				return Forecast(c.store.Snapshot().Fork(), &p, c.now, NodeModel{}, object.InOrder)
			}
			f := drain("node-1")
			if !slices.Equal(f.Runs, []object.RunTime{{Pod: pod.Ref(), Took: object.Duration(x.took)}}) || f.Duration.D() != x.duration || len(f.Stays) > 0 {
				t.Errorf("the drain takes %s, waits for %v and leaves %v", f.Duration, f.Runs, f.Stays)
			}
			if f := drain("node-2"); len(f.Runs) > 0 || f.Duration != 0 {
				t.Errorf("the drain of another node takes %s and waits for %v", f.Duration, f.Runs)
			}
		})
	}
}
