package forecast

import (
	"reflect"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
)

// submit applies objects, and returns when their pods have nodes that have not started them.
func (c *cluster) submit(stack string, objects ...object.Object) {
	p := c.plan(stack, objects...)
	r := newSimulation(nil, c.store, p, c.now, model, object.InOrder)
	if !r.commitPlan(p) || !r.reconcileAll() {
		c.t.Fatal(r.reason)
	}
}

func TestAPlanDoesNotAllocateForEachWaitingPodOfOtherStacks(t *testing.T) {
	c := newCluster(t, 60)
	p := c.plan("shop", deployment("web", "web:1", 2))
	allocations := func() float64 {
		return testing.AllocsPerRun(1, func() {
			idle := controller.NewQueue(controller.All()) // like that of a leader which waits for the nodes
			if f := Run(func() error { return nil }, idle, c.store.Snapshot().Fork(), p, c.now, model, object.InOrder); f.Start != 2 {
				t.Fatalf("%d pods start: %s", f.Start, f.Reason)
			}
		})
	}
	c.submit("first", deployment("first", "crowd:1", minBacklog))
	few := allocations()
	c.submit("second", deployment("second", "crowd:1", minBacklog))
	if added := allocations() - few; added >= minBacklog {
		t.Errorf("%d more waiting pods cost a plan %.0f more allocations", minBacklog, added)
	}
}

//tier:long
func TestABacklogDoesNotChangeTheForecast(t *testing.T) {
	base := newCluster(t, 30)
	base.deploy("shop", deployment("web", "web:1", 3))
	base.deploy("blog", deployment("blog", "blog:1", 4))
	base.submit("crowd", deployment("crowd", "crowd:1", minBacklog))
	slow := func(d *object.Deployment) { d.Spec.Update.MinReadyTime = object.Duration(100 * time.Second) }
	service := &object.Service{Meta: meta(object.KindService, "crowd"), Spec: object.ServiceSpec{Selector: map[string]string{"app": "crowd"}}}
	for name, x := range map[string]struct {
		beside, planned object.Object
		omits           bool
	}{
		"a rollout":                {planned: deployment("web", "web:2", 3), omits: true},
		"the image of the backlog": {planned: deployment("new", "crowd:1", 40), omits: true},
		"an image that nodes have": {planned: deployment("web", "web:1", 40), omits: true},
		"beside another rollout":   {planned: deployment("web", "web:2", 30), beside: deployment("blog", "blog:2", 4), omits: true},
		"beyond its deadline":      {planned: deployment("web", "web:2", 3, slow)},
		"too little capacity":      {planned: deployment("web", "web:1", 300)},
		"preemption":               {planned: deployment("big", "big:1", 1, sized(2000, 100))},
		"a service for its pods":   {planned: service},
	} {
		t.Run(name, func(t *testing.T) {
			c := &cluster{t: t, store: base.store.Snapshot().Fork(), now: base.now}
			if x.beside != nil {
				c.submit("blog", x.beside)
			}
			p, v := c.plan("shop", x.planned), c.store.Snapshot()
			got := p.Forecast
			p.Forecast = object.Forecast{}
			simulate := func(b backlog) (object.Forecast, bool) {
				return newSimulation(nil, v.Fork(), p, c.now, model, object.InOrder).forecast(v, p, b)
			}
			if want, _ := simulate(nil); !reflect.DeepEqual(got, want) {
				t.Errorf("got:\n%+v\nwith all pods simulated:\n%+v", got, want)
			}
			omits := false
			if b := findBacklog(v, p); b != nil {
				_, omits = simulate(b)
			}
			if omits != x.omits {
				t.Errorf("the backlog is left out: %t, want %t", omits, x.omits)
			}
		})
	}
}
