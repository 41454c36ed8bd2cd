package planner

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func migrateJob(image string, change ...func(*object.Job)) *object.Job {
	d := deployment("x", image, 1)
	j := &object.Job{Meta: object.Meta{Kind: object.KindJob, Namespace: object.DefaultNamespace, Name: "migrate"}, Spec: object.JobSpec{Replicas: 1, Pod: d.Spec.Pod}}
	for _, f := range change {
		f(j)
	}
	return j
}

// What a forecast says of a release with a job is what happens, on clusters of any size and
// however long the job takes: each pod where it was planned, and no new pod before its end.
//
//tier:long
func TestForecastsOfJobsComeTrue(t *testing.T) {
	for seed := range seeds.Each(t, 500) {
		r := rand.New(rand.NewPCG(seed, 5))
		c := newCluster(t, 1+r.IntN(6))
		replicas, parallel, web := 1+r.IntN(5), r.IntN(4), 1+r.IntN(6)
		schedule := []string{"", "* * * * *"}[r.IntN(2)]
		for release := range 2 {
			jobs := []object.Object{
				migrateJob(fmt.Sprint("job:", release), func(j *object.Job) { j.Spec.Replicas, j.Spec.Parallel = replicas, parallel }),
				deployment("web", fmt.Sprint("web:", release), web),
			}
			if schedule != "" {
				jobs = append(jobs, migrateJob("job:1", func(j *object.Job) { j.Name, j.Spec.Schedule = "clock", schedule }))
			}
			req := request(jobs...)
			for i := range req.Objects {
				if req.Objects[i].Object.Ref().Kind == object.KindDeployment {
					req.Objects[i].DependsOn = []object.Ref{jobs[0].Ref()}
				}
			}
			p := c.plan(req)
			if p.Forecast.Outcome != OutcomeHealthy {
				t.Fatalf("seed %d, release %d: %s: %s", seed, release, p.Forecast.Outcome, p.Forecast.Reason)
			}
			planned := 0
			for pod := range placements(p) {
				if pod[:min(len(pod), 7)] == "migrate" {
					planned++
				}
			}
			if planned != replicas {
				t.Fatalf("seed %d, release %d: %d pods of the job are planned, want %d: %v", seed, release, planned, replicas, placements(p))
			}
			took := between(r, 100*time.Millisecond, time.Minute)
			on := map[string]string{}
			rev := c.carryOut(p, &scenario{startup: func() time.Duration { return time.Second }, runs: func() time.Duration { return took }, every: func(v *state.Snapshot) {
				job, _ := state.Find[*object.Job](v, jobs[0].Ref())
				for pod := range state.All[*object.Pod](v, object.KindPod) {
					if pod.Spec.Node != "" {
						on[pod.Name] = pod.Spec.Node
					}
					if image := v.Template(pod).Containers[0].Image; image == fmt.Sprint("web:", release) && (job.Status.Phase != object.JobSucceeded || job.Status.Number != release+1) {
						t.Fatalf("seed %d: %s of release %d is there before the end of the job: %+v", seed, pod.Name, release, job.Status)
					}
				}
			}})
			if rev.Status.Phase != object.RevisionHealthy || len(rev.Status.Deviations) > 0 {
				t.Fatalf("seed %d, release %d: %+v", seed, release, rev.Status)
			}
			for pod, node := range placements(p) {
				if on[pod] != node {
					t.Fatalf("seed %d, release %d: %s was to go to %s and went to %q", seed, release, pod, node, on[pod])
				}
			}
			if again, _ := diffOf(c.store.Snapshot(), req); !again.Empty() {
				t.Fatalf("seed %d, release %d: a finished apply leaves changes: %v", seed, release, brief(again))
			}
		}
	}
}
