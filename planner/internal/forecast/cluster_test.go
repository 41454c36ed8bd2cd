package forecast

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// The tests of this package look into a simulation. Those of whole plans are in package planner.

var model = NodeModel{
	Pull: 2 * time.Second, Start: 250 * time.Millisecond, Each: 50 * time.Millisecond, Init: time.Second,
	Warmup: 500 * time.Millisecond, Check: 2 * time.Second, Stop: 500 * time.Millisecond, Deadline: time.Hour,
}

// cluster is a state in virtual time.
type cluster struct {
	t     testing.TB
	store *state.Store
	now   time.Time
}

func newCluster(t testing.TB, nodes int) *cluster {
	c := &cluster{t: t, store: state.New(), now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}
	for i := range nodes {
		c.create(&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: fmt.Sprintf("node-%d", i+1)}, Status: object.NodeStatus{
			Condition: object.NodeReady, CPU: 4000, Memory: 8 << 30, Pods: 110, Attributes: map[string]string{object.FormatAttribute: strconv.Itoa(object.Format)}}})
	}
	return c
}

func (c *cluster) write(x object.Changeset) {
	c.t.Helper()
	if _, err := c.store.Apply(c.store.Snapshot().Index()+1, stamped(x, "test", c.now)); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) create(objects ...object.Object) {
	c.t.Helper()
	var x object.Changeset
	for _, o := range objects {
		x.Create(o)
	}
	c.write(x)
}

// plan returns a plan that creates or updates objects in one wave, with its forecast.
func (c *cluster) plan(stack string, objects ...object.Object) *object.Plan {
	v := c.store.Snapshot()
	p := &object.Plan{Stack: stack, Cause: "apply", Waves: 1}
	for _, o := range objects {
		o.Head().Stack = stack
		change := object.PlannedChange{Ref: o.Ref(), Wave: 1, Actions: []string{object.ActionCreate}, After: object.Any{Object: o}}
		if old, ok := v.Get(o.Ref()); ok {
			change.Actions, change.Before = []string{object.ActionUpdate}, object.Any{Object: old}
		}
		p.Changes = append(p.Changes, change)
	}
	p.Forecast = Run(func() error { return nil }, nil, v.Fork(), p, c.now, model, object.InOrder)
	return p
}

// deploy applies objects, which has to succeed.
func (c *cluster) deploy(stack string, objects ...object.Object) {
	c.t.Helper()
	outcome, reason, end := Apply(c.store, c.plan(stack, objects...), c.now, model, object.InOrder)
	if c.now = end; outcome != OutcomeHealthy {
		c.t.Fatalf("%s: %s", outcome, reason)
	}
}

func meta(k object.Kind, name string) object.Meta {
	return object.Meta{Kind: k, Namespace: "default", Name: name}
}

func deployment(name, image string, replicas int, change ...func(*object.Deployment)) *object.Deployment {
	d := &object.Deployment{Meta: meta(object.KindDeployment, name)}
	object.SetDefaults(&d.Spec)
	d.Spec.Replicas, d.Spec.Pod.Labels = replicas, map[string]string{"app": name}
	c := object.Container{Name: "main", Readiness: &object.Probe{HTTP: &object.HTTPProbe{Path: "/", Port: "80", Scheme: "http"}}}
	object.SetDefaults(&c)
	object.SetDefaults(c.Readiness)
	c.Image, c.Resources, c.Readiness.Period = image, object.Resources{CPU: 100, Memory: 64 << 20}, object.Duration(time.Second)
	d.Spec.Pod.Containers = []object.Container{c}
	for _, f := range change {
		f(d)
	}
	return d
}
