package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// editStatuses changes the status of every object of a kind.
func editStatuses[T object.Object](c *cluster, kind object.Kind, edit func(T)) {
	var x object.Changeset
	for o := range state.All[T](c.store.Snapshot(), kind) {
		next := o.Clone().(T)
		edit(next)
		x.UpdateStatus(o, next)
	}
	if _, err := c.store.Apply(c.store.Snapshot().Index()+1, x); err != nil {
		c.t.Fatal(err)
	}
}

func hasWarning(p *object.Plan, summary string) bool {
	return slices.ContainsFunc(p.Warnings, func(d object.Diagnostic) bool { return d.Summary == summary })
}

func TestEstimatedStartOnlyWarns(t *testing.T) {
	const image = object.BuiltImageHost + "/app:"
	c := newCluster(t, 2)
	c.deploy(request(deployment("web", image+"1", 2)))
	editStatuses(c, object.KindPod, func(p *object.Pod) { p.Status.Started = p.Status.ReadySince.Add(-3 * time.Minute) })
	if p := c.make(request(deployment("web", image+"2", 2))); p.Forecast.Outcome != OutcomeHealthy || !hasWarning(p, "Rollout may time out") {
		t.Errorf("after a slow start, the forecast is %s with %v", p.Forecast.Outcome, p.Warnings)
	}
	blog := request(deployment("blog", image+"3", 1))
	blog.Stack = "blog"
	if p := c.make(blog); len(p.Warnings)+len(p.Forecast.Starts) > 0 {
		t.Errorf("another project gets %v and %v", p.Warnings, p.Forecast.Starts)
	}
	delayed := deployment("web", "other:1", 2)
	delayed.Spec.Pod.Containers[0].Readiness.Delay = object.Duration(time.Hour)
	if p := c.make(request(delayed)); p.Forecast.Outcome != OutcomeFailed {
		t.Errorf("a declared delay is no estimate, but the forecast is %s", p.Forecast.Outcome)
	}

	editStatuses(c, object.KindPod, func(p *object.Pod) { p.Status.FirstReady = p.Status.Started.Add(time.Second) })
	if p := c.make(request(deployment("web", image+"2", 2))); len(p.Warnings) > 0 || p.Forecast.Starts[0].Ready.D() != time.Second {
		t.Errorf("after a lapse, the plan has %v and %v", p.Warnings, p.Forecast.Starts)
	}
}

func TestEstimatedRunOnlyWarns(t *testing.T) {
	c := newCluster(t, 1)
	c.deploy(request(migrateJob("migrate:1")))
	editStatuses(c, object.KindJob, func(j *object.Job) { j.Status.Took = object.Duration(10 * time.Minute) })
	p := c.make(request(migrateJob("migrate:2", func(j *object.Job) { j.Spec.Deadline = object.Duration(time.Minute) })))
	if p.Forecast.Outcome != OutcomeHealthy || !hasWarning(p, "Rollout may time out") {
		t.Errorf("the forecast is %s with %v", p.Forecast.Outcome, p.Warnings)
	}
}
