package forecast

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Otherwise it would keep its room, and a plan right after an aborted rollout would be refused.
func TestCrashingPodEndsWhenItIsStopped(t *testing.T) {
	node := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: object.NodeStatus{Condition: object.NodeReady}}
	pod := &object.Pod{
		Meta:   object.Meta{Kind: object.KindPod, Namespace: "default", Name: "web"},
		Spec:   object.PodSpec{Node: "n1", Stop: true},
		Status: object.PodStatus{Phase: object.PodRunning, Reason: object.ReasonCrashLoop},
	}
	f := newFleet(NodeModel{}, time.Unix(0, 0), &object.Plan{})
	f.addPods(state.Load(1, []object.Object{node, pod}).Snapshot())
	if len(f.transitions) != 1 || f.transitions[0].what != end {
		t.Errorf("want the end of the pod, got %+v", f.transitions)
	}
}
