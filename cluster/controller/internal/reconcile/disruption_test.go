package reconcile

import (
	"fmt"
	"testing"
	"time"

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
	if _, ok := NewWork("", v, time.Time{}).Disrupt("drained", pods[0]); !ok {
		t.Fatal("the budget does not spare one of three pods")
	}
	w := NewWork("", v, time.Time{})
	w.StopPod(pods[2], "scaled down")
	if _, ok := w.Disrupt("drained", pods[0]); ok {
		t.Error("the budget spares a pod although another one is scaled away")
	}
}
