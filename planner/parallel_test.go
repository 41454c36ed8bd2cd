package planner

import (
	"fmt"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

func (c *cluster) planParallel(n int, stacks ...plan.Desired) *object.Plan {
	c.t.Helper()
	v := c.store.Snapshot()
	m := Planner{State: v, Now: c.now, Each: object.InOrder, Forecast: func(p *object.Plan) (object.Forecast, error) {
		return Forecast(v.Fork(), p, c.now, DefaultNodes, object.InOrder), nil
	}}
	r := plan.Request{Stacks: stacks, Options: plan.Options{Parallelism: n}}
	p, err := m.Make(r.Declared())
	if err != nil {
		c.t.Fatalf("%+v", err)
	} else if p.Forecast.Outcome != OutcomeHealthy {
		c.t.Fatal(p.Forecast.Reason)
	}
	return p
}

func unrelatedStacks(n int) (out []plan.Desired) {
	for i := range n {
		name := fmt.Sprint("s", i)
		out = append(out, inStack(name, deployment(name, "web:1", 1)))
	}
	return out
}

func TestParallelismShortensTheForecast(t *testing.T) {
	c := newCluster(t, 5)
	one := c.planParallel(0, unrelatedStacks(1)...).Forecast.Duration
	for n, rounds := range map[int]object.Duration{0: 20, 5: 4, 20: 1} {
		if got := c.planParallel(n, unrelatedStacks(20)...).Forecast.Duration; got >= (rounds+1)*one || got <= rounds*one/2 { // later rounds find the image
			t.Errorf("with a parallelism of %d, 20 stacks take %s, and one takes %s", n, got, one)
		}
	}
}

func TestParallelStacksKeepTheirDependencies(t *testing.T) {
	c := newCluster(t, 3)
	stack := func(name, image string, reads ...string) plan.Desired {
		d := inStack(name, deployment(name, image, 1))
		for _, other := range reads {
			d.Objects[0].DependsOn = []object.Ref{deployment(other, image, 1).Ref()}
		}
		return d
	}
	first := c.planParallel(0, stack("db", "web:1"), stack("api", "web:1", "db"), stack("web", "web:1", "api"), stack("old", "web:1"))
	if end := Simulate(c.store, first, c.now, DefaultNodes, object.InOrder); end.Outcome != OutcomeHealthy {
		t.Fatal(end)
	}
	p := c.planParallel(9, stack("web", "web:2", "api"), stack("api", "web:1", "db"), stack("db", "web:2"), // api does not change
		inStack("old"), inStack("new", deployment("old", "web:2", 1)), stack("alone", "web:1"))
	if got := fmt.Sprint(p.Needs); got != "map[new:[old] web:[db]]" {
		t.Errorf("the stacks %v need %s", p.Stacks(), got)
	}
}
