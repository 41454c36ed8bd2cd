package forecast

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func sized(cpu object.CPU, priority int) func(*object.Deployment) {
	return func(d *object.Deployment) {
		d.Spec.Pod.Containers[0].Resources.CPU, d.Spec.Pod.Priority, d.Spec.Pod.Preempt = cpu, priority, priority == 100
		if priority > 0 {
			d.Spec.Budget = &object.DisruptionBudget{MaxUnavailable: &object.Amount{N: 1}}
		}
	}
}

// fullCluster returns a cluster that is 90 % full, with one namespace of three workloads for each node.
func fullCluster(t testing.TB, nodes int) *cluster {
	c, limit := newCluster(t, nodes), 100
	var objects []object.Object
	for i := range nodes {
		team := fmt.Sprint("team-", i)
		c.create(&object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: team}, Spec: object.NamespaceSpec{MaxPriority: &limit}})
		web := deployment("web", "web:1", 4, sized(300, 100))
		web.Spec.Autoscale = &object.Autoscale{Min: 4, Max: 12, RequestsPerSecond: 100}
		web.Spec.Pod.Avoid = []object.Avoid{{Labels: web.Spec.Pod.Labels}}
		for _, d := range []*object.Deployment{web, deployment("api", "api:1", 6, sized(200, 50)), deployment("worker", "worker:1", 12)} {
			d.Namespace, objects = team, append(objects, d)
		}
	}
	c.deploy("teams", objects...)
	return c
}

// loseNodes forecasts the loss of the first nodes.
func (c *cluster) loseNodes(count int) object.Forecast {
	p := &object.Plan{Operation: &object.Operation{Name: object.OperationNodeLoss}}
	for i := range count {
		p.Operation.On = append(p.Operation.On, object.Ref{Kind: object.KindNode, Name: fmt.Sprint("node-", i+1)})
	}
	return Run(func() error { return nil }, nil, c.store.Snapshot().Fork(), p, c.now, model, object.InOrder)
}

func BenchmarkFullCluster(b *testing.B) {
	for _, nodes := range []int{90, 300} {
		b.Run(fmt.Sprint(nodes), func(b *testing.B) {
			c := fullCluster(b, nodes)
			big := deployment("big", "big:1", nodes/3, sized(1000, 100))
			big.Namespace = "team-0"
			for name, run := range map[string]func() object.Forecast{
				"loss":    func() object.Forecast { return c.loseNodes(nodes / 3) },
				"preempt": func() object.Forecast { return c.plan("big", big).Forecast },
			} {
				b.Run(name, func(b *testing.B) {
					b.ReportAllocs()
					for b.Loop() {
						b.ReportMetric(float64(run().Stop), "stops")
					}
				})
			}
		})
	}
}

func (c *cluster) planJob(pods, parallel int) {
	job := &object.Job{Meta: meta(object.KindJob, "job"), Spec: object.JobSpec{Run: "1", Replicas: pods, Parallel: parallel, Pod: deployment("job", "job:1", 1).Spec.Pod}}
	if f := c.plan("job", job).Forecast; f.Start != pods {
		c.t.Fatalf("%d of %d pods start: %s", f.Start, pods, f.Reason)
	}
}

func BenchmarkLargeJob(b *testing.B) {
	for _, parallel := range []int{1, 50, 0} {
		for _, pods := range []int{400, 2000} {
			b.Run(fmt.Sprintf("parallel=%d/pods=%d", parallel, pods), func(b *testing.B) {
				c := newCluster(b, 50)
				b.ReportAllocs()
				for b.Loop() {
					c.planJob(pods, parallel)
				}
			})
		}
	}
}

//tier:long
func TestTheMemoryForAJobGrowsWithItsPods(t *testing.T) {
	c := newCluster(t, 50)
	allocated := func(pods, parallel int) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		c.planJob(pods, parallel)
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	for _, parallel := range []int{0, 1, 50} {
		if small, large := allocated(400, parallel), allocated(2000, parallel); large > 8*small {
			t.Errorf("with parallel = %d, 400 pods allocate %d bytes, and five times as many allocate %d", parallel, small, large)
		}
	}
}
