package planner

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestHostPortKeepsItsNodeOrThePlanWarns(t *testing.T) {
	for _, kind := range []string{"recreate", "stateful_set", "rolling"} {
		t.Run(kind, func(t *testing.T) {
			c := newCluster(t, 3)
			release := func(image string, replicas int, constraints ...object.Constraint) (nodes []string, warns bool) {
				var w object.Workload = database(image, replicas, func(s *object.StatefulSet) { s.Spec.Pod.Volumes, s.Spec.Pod.Containers[0].Mounts = nil, nil })
				if kind != "stateful_set" {
					w = deployment("web", image, replicas, func(d *object.Deployment) { d.Spec.Update.Strategy = kind })
				}
				w.Template().Constraints = constraints
				w.Template().Containers[0].Ports = []object.ContainerPort{{Name: "http", Port: 80, Protocol: "tcp", HostPort: 8080}}
				p := c.make(request(w))
				if rev := c.apply(*p, time.Second); rev.Status.Phase != object.RevisionHealthy {
					t.Fatalf("%s: %+v", image, rev.Status)
				}
				on := map[string]bool{}
				for pod := range state.All[*object.Pod](c.store.Snapshot(), object.KindPod) {
					if !pod.Spec.Stop {
						on[pod.Spec.Node] = true
					}
				}
				return slices.Sorted(maps.Keys(on)), slices.ContainsFunc(p.Warnings, func(d object.Diagnostic) bool { return d.Summary == "Host port changes its node" })
			}
			first, _ := release("app:1", 1)
			second, warns := release("app:2", 1, object.Constraint{Attribute: "node", Operator: "!=", Value: first[0]})
			if !warns {
				t.Errorf("the port moved from %v to %v without a warning", first, second)
			}
			third, warns := release("app:3", 1)
			if moves := kind == "rolling"; slices.Equal(second, third) == moves || warns != moves {
				t.Errorf("the port was on %v and is on %v; warning: %v", second, third, warns)
			}
			if _, warns := release("app:3", 2); warns {
				t.Error("the plan warns of an additional replica")
			}
		})
	}
}
