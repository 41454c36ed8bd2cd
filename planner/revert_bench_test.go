//go:build unix

package planner

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// BenchmarkRevertForecast compares the CPU time of plans with and without the forecast of their revert. Each changes the
// images of three of ten deployments with three pods, on three nodes whose CPU is requested to a percentage.
func BenchmarkRevertForecast(b *testing.B) {
	for _, percent := range []int{60, 90} {
		b.Run(fmt.Sprint("requested=", percent), func(b *testing.B) {
			release := func(changed int) plan.Desired {
				var objects []object.Object
				for i := range 10 {
					d := deployment(fmt.Sprint("app-", i), "app:1", 3)
					d.Spec.Pod.Containers[0].Resources.CPU = object.CPU(4 * percent)
					if i < changed {
						d.Spec.Pod.Containers[0].Image = "app:2"
					}
					objects = append(objects, d, service(d.Name))
				}
				return declared(request(objects...))
			}
			c := newCluster(b, 3)
			c.deploy(release(0))
			v := c.store.Snapshot()
			measure := func(withRevert bool) time.Duration {
				m := Planner{State: v, Now: c.now, Each: object.InOrder, Forecast: func(p *object.Plan) (object.Forecast, error) {
					p.Revert.Simulate = withRevert
					return ForecastFrom(controller.NewQueue(controller.All()), v.Fork(), p, c.now, NodeModel{}, object.InOrder), nil
				}}
				req := &plan.Request{Desired: new(release(3))}
				runtime.GC()
				began := processCPUTime()
				if p, err := m.Make(req); err != nil || p.Forecast.Outcome != OutcomeHealthy || p.Forecast.Stop != 9 {
					b.Fatal(err, p)
				}
				return processCPUTime() - began
			}
			var with, without time.Duration
			for b.Loop() {
				with += measure(true)
				without += measure(false)
			}
			b.ReportMetric(float64(with)/float64(without), "x-without")
			b.ReportMetric(1000*with.Seconds()/float64(b.N), "cpu-ms")
		})
	}
}

func processCPUTime() time.Duration {
	var u syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
