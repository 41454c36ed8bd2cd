package forecast

import (
	"fmt"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestSchedulesOfOthersDoNotGrowWithAPause(t *testing.T) {
	c := newCluster(t, 3)
	var jobs []object.Object
	for i := range 10 {
		spec := object.JobSpec{Replicas: 1, Schedule: "*/5 * * * *", Pod: deployment("x", "job:1", 1).Spec.Pod}
		jobs = append(jobs, &object.Job{Meta: meta(object.KindJob, fmt.Sprint("job-", i)), Spec: spec})
	}
	c.deploy("jobs", jobs...)
	canary := func(pause time.Duration) func(*object.Deployment) {
		return func(d *object.Deployment) {
			d.Spec.Update.Strategy, d.Spec.Update.Steps = "canary", []object.CanaryStep{{Name: "try", Weight: 25, Pause: object.Duration(pause)}}
		}
	}
	c.deploy("shop", deployment("web", "web:1", 4))
	steps := func(pause time.Duration) int {
		p := c.plan("shop", deployment("web", "web:2", 4, canary(pause)))
		r := newSimulation(nil, c.store.Snapshot().Fork(), p, c.now, model, object.InOrder)
		if r.carryOut(p); r.outcome != OutcomeHealthy || p.Forecast.Stop != 4 {
			t.Fatalf("%s: %s", r.outcome, r.reason)
		}
		return r.budget.own + r.budget.others
	}
	if short, long := steps(2*time.Hour), steps(240*time.Hour); long > short+short/10 {
		t.Errorf("%d steps for two hours, %d for ten days", short, long)
	}
}
