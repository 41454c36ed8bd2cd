package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestForecastOfPrimaries(t *testing.T) {
	set := database("db:1", 3, func(s *object.StatefulSet) {
		probe := &object.PrimaryProbe{}
		object.SetDefaults(probe)
		probe.Takeover, probe.Exec = object.Duration(50*time.Second), &object.ExecProbe{Command: []string{"is-primary"}}
		s.Spec.Pod.Containers[0].Primary = probe
	})
	service := &object.Service{Meta: meta(object.KindService, "db")}
	object.SetDefaults(&service.Spec)
	service.Spec.Type, service.Spec.Selector, service.Spec.Role = "headless", set.Spec.Pod.Labels, object.ServiceRolePrimary

	c := newCluster(t, 3)
	first := c.plan(request(set, service))
	result := Simulate(c.store, &first, c.now, NodeModel{}, object.InOrder)
	primary := c.store.Snapshot().PrimaryOf(set.Ref())
	if result.Outcome != OutcomeHealthy || primary == nil || len(first.Forecast.Gaps) > 0 {
		t.Fatalf("the first apply is %+v, with the primary %v and the gaps %v", result, primary, first.Forecast.Gaps)
	}
	home := object.Ref{Kind: object.KindNode, Name: primary.Spec.Node}
	for _, test := range []struct {
		operation  string
		on         object.Ref
		stops      []string
		pause      time.Duration
		switchover bool
	}{
		{object.OperationRestart, set.Ref(), []string{"db-2", "db-1", "db-0"}, 8 * time.Second, true},
		{object.OperationDrain, home, []string{"db-0"}, 8 * time.Second, true},
		{object.OperationNodeLoss, home, nil, 20 * time.Second, false}, // the node timeout has passed by then
	} {
		t.Run(test.operation, func(t *testing.T) {
			p := &object.Plan{Cause: test.operation, Operation: &object.Operation{Name: test.operation, On: []object.Ref{test.on}}}
			f := Forecast(c.store.Snapshot().Fork(), p, result.At, NodeModel{}, object.InOrder)
			var stops []string
			for _, s := range f.Steps {
				if s.Op == object.StepStop {
					stops = append(stops, s.Ref.Name)
				}
			}
			if !slices.Equal(stops, test.stops) {
				t.Errorf("it stops %v, want %v", stops, test.stops)
			}
			if len(f.Gaps) != 1 || f.Gaps[0].For.D() != test.pause || f.Gaps[0].Switchover != test.switchover || f.Gaps[0].Lasting {
				t.Errorf("the gaps are %v", f.Gaps)
			}
			if len(f.Outages) > 0 || len(f.Lowest) != 1 || f.Lowest[0].Serving().Ready != 2 && test.switchover {
				t.Errorf("the outages are %v, and the availability is %+v", f.Outages, f.Lowest)
			}
		})
	}
}
