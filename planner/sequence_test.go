package planner

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// sequence plans stacks that roll one after another.
func (c *cluster) sequence(stacks ...plan.Desired) object.Plan {
	c.t.Helper()
	var all []object.Plan
	for _, d := range stacks {
		p, diags := diffOf(c.store.Snapshot(), d)
		if diags.HasErrors() {
			c.t.Fatal(diags)
		}
		all = append(all, p)
	}
	p := Join(all[0], all[1:])
	p.Time = c.now
	p.Forecast = Forecast(c.store.Snapshot().Fork(), &p, c.now, NodeModel{}, object.InOrder)
	return p
}

// phases returns the phases of the newest revisions of stacks.
func (c *cluster) phases(stacks ...string) string {
	var out []string
	for _, name := range stacks {
		s, _ := state.Find[*object.Stack](c.store.Snapshot(), object.Ref{Kind: object.KindStack, Name: name})
		r, _ := state.Find[*object.Revision](c.store.Snapshot(), object.Ref{Kind: object.KindRevision, Name: object.RevisionName(name, s.Spec.Revision)})
		out = append(out, r.Spec.Cause+" "+string(r.Status.Phase))
	}
	return strings.Join(out, ", ")
}

// The forecast of a sequence has the stacks one after another, and the cluster does the same.
func TestForecastOfASequence(t *testing.T) {
	c := newCluster(t, 3)
	for _, s := range []string{"platform", "pay", "shop", "idle"} {
		c.apply(c.plan(inStack(s, deployment(s, "web:1", 4))), time.Second)
	}
	next := func(s string) plan.Desired { return inStack(s, deployment(s, "web:2", 4)) }
	p := c.sequence(next("platform"), next("shop"), inStack("idle", deployment("idle", "web:1", 4)), next("pay"))
	if got := p.Stacks(); !slices.Equal(got, []string{"platform", "shop", "pay"}) { // nothing of idle changes
		t.Fatalf("stacks: %q", got)
	}
	if p.Forecast.Outcome != OutcomeHealthy || p.Forecast.Start != 12 || p.Forecast.Stop != 12 || len(p.Forecast.Lowest) != 3 {
		t.Fatalf("%+v", p.Forecast)
	}
	var order []string
	for _, s := range p.Forecast.Steps {
		if s.Op == object.StepStart && (len(order) == 0 || order[len(order)-1] != s.Workload.Name) {
			order = append(order, s.Workload.Name)
		}
	}
	if !slices.Equal(order, []string{"platform", "shop", "pay"}) {
		t.Errorf("the forecast starts pods of %q", order)
	}
	for _, part := range p.Parts() {
		if len(part.Changes) != 1 || len(part.Forecast.Placements) != 4 || len(part.Forecast.Lowest) != 1 || part.Base != 1 {
			t.Errorf("%s: %+v", part.Stack, part)
		}
	}
	if end := Simulate(c.store, &p, c.now, DefaultNodes, object.InOrder); end.Outcome != OutcomeHealthy {
		t.Fatal(end)
	}
	if got := c.phases(p.Stacks()...); got != "apply healthy, apply healthy, apply healthy" {
		t.Error(got)
	}
}

// After a stack that fails none begins, in the forecast and in the cluster, and all go back.
func TestForecastOfASequenceThatFails(t *testing.T) {
	c := newCluster(t, 2)
	stacks := []string{"platform", "pay", "shop"}
	for _, s := range stacks {
		c.apply(c.plan(inStack(s, deployment(s, "web:1", 2))), time.Second)
	}
	p := c.sequence(inStack("platform", deployment("platform", "web:2", 2)), inStack("pay", sized(deployment("pay", "web:2", 2), 100_000, 0)), inStack("shop", deployment("shop", "web:2", 2)))
	if p.Forecast.Outcome != OutcomeFailed || len(p.Forecast.Unplaced) == 0 || !strings.HasPrefix(p.Forecast.Reason, "deployment.pay: pod ") {
		t.Errorf("%s: %s, %v", p.Forecast.Outcome, p.Forecast.Reason, p.Forecast.Unplaced)
	}
	if slices.ContainsFunc(p.Forecast.Steps, func(s object.ForecastStep) bool { return s.Workload.Name == "shop" }) {
		t.Errorf("shop begins: %+v", p.Forecast.Steps)
	}
	Simulate(c.store, &p, c.now, DefaultNodes, object.InOrder)
	if got := c.phases(stacks...); got != "revert healthy, revert healthy, apply reverted" {
		t.Error(got)
	}
	for _, s := range stacks {
		if d := mustGet(t, c.store.Snapshot(), deployment(s, "", 0).Ref()).(*object.Deployment); d.Spec.Pod.Containers[0].Image != "web:1" {
			t.Errorf("%s runs %s", s, d.Spec.Pod.Containers[0].Image)
		}
	}
}
