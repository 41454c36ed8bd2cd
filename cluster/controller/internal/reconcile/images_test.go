package reconcile

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestFewNodesPullWithoutAPlan(t *testing.T) {
	set := &object.StatefulSet{Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "default", Name: "db"}}
	member := func(i int) *object.Pod {
		return &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: fmt.Sprint("db-", i), Owner: set.Ref()}, Spec: object.PodSpec{Node: fmt.Sprint("n", i), Ordinal: i}}
	}
	objects := []object.Object{set, member(0), member(1)}
	for i := range 10 {
		objects = append(objects, &object.Node{
			Meta:   object.Meta{Kind: object.KindNode, Name: fmt.Sprint("n", i), Labels: map[string]string{"zone": fmt.Sprint(i % 2)}},
			Spec:   object.NodeSpec{Drain: i == 0},
			Status: object.NodeStatus{Condition: object.NodeReady, Memory: object.Bytes(i), PullsAhead: true},
		})
	}
	w := NewWork("", state.Load(1, objects).Snapshot(), time.Time{})
	wait := w.AwaitImages(set.Ref(), time.Minute, SuccessorOf(w.State, member(0), &set.Spec.Pod))
	var nodes []string
	for _, x := range w.pulls {
		nodes = append(nodes, x.Spec.Node)
	}
	if !wait.Holds() || !slices.Equal(nodes, []string{"n4", "n6", "n8"}) {
		t.Errorf("%v pull, and not the emptiest nodes outside the zone of the other member: %+v", nodes, wait)
	}
}

func TestDownloadsExtendTheProgressDeadline(t *testing.T) {
	now := time.Date(2024, 1, 8, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		status object.PodStatus
		missed bool
	}{
		"under way":      {object.PodStatus{Download: &object.Download{}}, false},
		"just ended":     {object.PodStatus{Downloaded: now.Add(-time.Second)}, false},
		"ended long ago": {object.PodStatus{Downloaded: now.Add(-2 * time.Minute)}, true},
		"keeps failing":  {object.PodStatus{Download: &object.Download{}, Reason: object.ReasonImagePull}, true},
	} {
		p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Name: "web"}, Spec: object.PodSpec{Node: "n1"}, Status: c.status}
		end := NewWork("", state.Load(1, nil).Snapshot(), now).ProgressDeadline(p, now.Add(-time.Hour), time.Minute)
		if end.After(now) == c.missed {
			t.Errorf("%s: the deadline is in %s", name, end.Sub(now))
		}
	}
}
