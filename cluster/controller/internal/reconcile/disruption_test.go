package reconcile

import (
	"fmt"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestScalingAndADisruptionDoNotRelyOnTheSameSparePod(t *testing.T) {
	set := &object.StatefulSet{
		Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "default", Name: "db"},
		Spec: object.StatefulSetSpec{Replicas: 2, Budget: &object.DisruptionBudget{MinAvailable: &object.Amount{N: 2}}},
	}
	objects, pods := []object.Object{set}, []*object.Pod{}
	for i := range 3 {
		p := &object.Pod{
			Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: fmt.Sprint("db-", i), Owner: set.Ref()},
			Spec: object.PodSpec{Node: "n1", Ordinal: i}, Status: object.PodStatus{Phase: object.PodRunning, Ready: true},
		}
		objects, pods = append(objects, p), append(pods, p)
	}
	v := state.Load(1, objects).Snapshot()
	if NewWork("", v, time.Time{}).StopPod(pods[0], "drained", spare.Relocation) != nil {
		t.Fatal("the budget does not spare one of three pods")
	}
	w := NewWork("", v, time.Time{})
	w.StopPod(pods[2], "scaled down", spare.Removal)
	if w.StopPod(pods[0], "drained", spare.Relocation) == nil {
		t.Error("the budget spares a pod although another one is scaled away")
	}
}
