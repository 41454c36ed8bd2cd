package autoscale

import (
	"fmt"
	"testing"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
)

func TestKeptPodsTakeRoomButNoLoad(t *testing.T) {
	meta := func(kind object.Kind, name string, owner object.Ref) object.Meta {
		return object.Meta{Kind: kind, Namespace: "default", Name: name, Owner: owner}
	}
	d := &object.Deployment{Meta: meta(object.KindDeployment, "web", object.Ref{})}
	d.Spec.Update.Strategy, d.Spec.Autoscale = "blue_green", &byCPU
	d.Spec.Pod.Containers = []object.Container{{Name: "main", Resources: object.Resources{CPU: 100}}}
	d.Status.Phase, d.Status.Set, d.Status.Proven = object.RolloutStable, "new", "new"
	d.Status.Canary = &object.CanaryStatus{Set: "new", Step: 1, Weight: 100}
	objects := []object.Object{d, &object.Node{
		Meta:   object.Meta{Kind: object.KindNode, Name: "n1"},
		Status: object.NodeStatus{Condition: object.NodeReady, CPU: 1000, Memory: 1 << 30, Pods: 110},
	}}
	for _, name := range []string{"old", "new"} {
		set := &object.ReplicaSet{Meta: meta(object.KindReplicaSet, name, d.Ref())}
		objects = append(objects, set)
		for i := range 4 {
			objects = append(objects, &object.Pod{
				Meta: meta(object.KindPod, fmt.Sprint(name, "-", i), set.Ref()),
				Spec: object.PodSpec{Node: "n1", CPU: 100, Ordinal: i}, Status: object.PodStatus{Phase: object.PodRunning, Ready: true},
			})
		}
	}
	v := state.Load(1, objects).Snapshot()
	if fit, why := Fit(scheduler.New(), controller.NewQuotas(v), v, d, 8); fit != 6 || why == "" {
		t.Errorf("%d pods fit (%s), want 6 beside the 4 kept ones", fit, why)
	}
	m := Even(v, func(object.Ref) (Load, bool) { return Load{Usage: object.Resource{CPU: 400}}, true })
	for p := range v.PodsFor(d.Ref()) {
		want := map[string]object.CPU{"old": 0, "new": 100}[p.Owner.Name]
		if used, _ := m.Usage(p); used.CPU != want {
			t.Errorf("%s uses %v, want %v", p.Name, used.CPU, want)
		}
	}
}
