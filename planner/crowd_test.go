package planner

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
)

func tiny(d *object.Deployment) {
	d.Spec.Pod.Labels = map[string]string{"app": d.Name}
	d.Spec.Pod.Containers[0].Resources = object.Resources{CPU: 10, Memory: 16 << 20}
}

// crowded returns a cluster in which another stack runs so many pods, a hundred on each node.
func crowded(t testing.TB, pods int) *cluster {
	c := newCluster(t, pods/100+2)
	var others []object.Object
	for i := range pods / 100 {
		others = append(others, deployment(fmt.Sprint("other-", i), "other:1", 100, tiny))
	}
	r := request(others...)
	r.Stack = "others"
	p := c.plan(r)
	c.now = Simulate(c.store, &p, c.now, NodeModel{}, object.InOrder).At
	return c
}

// makeSmallPlan makes the plan of a deployment with two pods, as an idle leader does.
func makeSmallPlan(t testing.TB, c *cluster) {
	v := c.store.Snapshot()
	p, _ := diffOf(v, request(deployment("web", "web:1", 2, tiny)))
	m := Planner{State: v, Now: c.now, Forecast: func(p *object.Plan) (object.Forecast, error) {
		return ForecastFrom(controller.NewQueue(controller.All()), v.Fork(), p, c.now, NodeModel{}, object.InOrder), nil
	}}
	if err := m.Complete(&p); err != nil || p.Forecast.Outcome != OutcomeHealthy || p.Forecast.Start != 2 {
		t.Fatal(err, p.Forecast.Outcome, p.Forecast.Reason, p.Forecast.Start)
	}
}

// A small plan reads none of the pods of other stacks. Reading them would allocate for each of their sets
// on each node.
func TestSmallPlanDoesNotGrowWithOtherPods(t *testing.T) {
	allocations := func(pods int) float64 {
		c := crowded(t, pods)
		return testing.AllocsPerRun(3, func() { makeSmallPlan(t, c) })
	}
	if few, many := allocations(100), allocations(3000); many > 1.2*few {
		t.Errorf("%.0f allocations beside 100 pods, and %.0f beside 3,000", few, many)
	}
}

// The forecast of a stateful set's revert does not list all of its volumes for each member.
//
//tier:long
func TestRevertOfStatefulSetGrowsLinearly(t *testing.T) {
	bytesPerMember := func(members int) float64 {
		set := func(image string) object.Object {
			return database(image, members, func(d *object.StatefulSet) {
				d.Spec.Start = "together"
				d.Spec.Pod.Containers[0].Resources = object.Resources{CPU: 40, Memory: 16 << 20}
			})
		}
		c := newCluster(t, 20)
		first := c.plan(request(set("db:1")))
		c.now = Simulate(c.store, &first, c.now, NodeModel{}, object.InOrder).At
		p, _ := diffOf(c.store.Snapshot(), request(set("db:2")))
		p.Revert.Simulate = true
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f := Forecast(c.store.Snapshot().Fork(), &p, c.now, NodeModel{}, object.InOrder)
		runtime.ReadMemStats(&after)
		if f.Outcome != OutcomeHealthy || f.Start != members {
			t.Fatal(f.Outcome, f.Reason, f.Start)
		}
		return float64(after.TotalAlloc-before.TotalAlloc) / float64(members)
	}
	if few, many := bytesPerMember(100), bytesPerMember(500); many > 1.3*few {
		t.Errorf("%.0f bytes for each of 100 members, and %.0f for each of 500", few, many)
	}
}

func BenchmarkSmallPlanBesideOthers(b *testing.B) {
	for _, pods := range []int{1000, 20_000} {
		b.Run(fmt.Sprint(pods), func(b *testing.B) {
			c := crowded(b, pods)
			b.ReportAllocs()
			for b.Loop() {
				makeSmallPlan(b, c)
			}
		})
	}
}

// Rollouts that replace one pod at a time, whose cost per pod must not grow.
func BenchmarkForecastOneByOne(b *testing.B) {
	small := object.Resources{CPU: 10, Memory: 16 << 20}
	for _, x := range []struct {
		kind     string
		nodes    func(pods int) int
		workload func(image string, pods int) object.Object
	}{
		{"deployment", func(int) int { return 100 }, func(image string, pods int) object.Object {
			return deployment("web", image, pods, tiny, func(d *object.Deployment) { _ = d.Spec.Update.Surge.UnmarshalText([]byte("1")) })
		}},
		{"daemon_set", func(pods int) int { return pods }, func(image string, _ int) object.Object {
			return daemonSet("web", image, func(d *object.DaemonSet) { _ = d.Spec.Update.Unavailable.UnmarshalText([]byte("1")) })
		}},
		{"stateful_set", func(int) int { return 100 }, func(image string, pods int) object.Object {
			return database(image, pods, func(d *object.StatefulSet) {
				d.Spec.Start, d.Spec.Pod.Labels, d.Spec.Pod.Containers[0].Resources = "together", map[string]string{"app": "web"}, small
			})
		}},
	} {
		for _, pods := range []int{100, 1000} {
			b.Run(fmt.Sprint(x.kind, "/", pods), func(b *testing.B) {
				c := newCluster(b, x.nodes(pods))
				first := c.plan(request(x.workload("web:1", pods), service("web")))
				c.now = Simulate(c.store, &first, c.now, NodeModel{}, object.InOrder).At
				benchForecast(b, c, pods, x.workload("web:2", pods), service("web"))
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*pods), "µs/pod")
			})
		}
	}
}
