package reconcile

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestAReplacementDuringALongWaitGetsTheWholeDeadline(t *testing.T) {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	now := began.Add(time.Hour)
	for wait, from := range map[object.Wait]time.Time{object.WaitTurn: now, "": began} {
		set := &object.ReplicaSet{Meta: object.Meta{Kind: object.KindReplicaSet, Namespace: "default", Name: "web"}}
		pod := func(name string, created time.Time) object.Meta {
			return object.Meta{Kind: object.KindPod, Namespace: "default", Name: name, Owner: set.Ref(), CreatedAt: created}
		}
		v := state.Load(1, []object.Object{
			set,
			&object.Pod{Meta: pod("web-0", began), Status: object.PodStatus{Wait: wait}},
			&object.Pod{Meta: pod("web-1", now), Spec: object.PodSpec{Node: "n1", Ordinal: 1}},
		}).Snapshot()
		if got, want := NewWork("test", v, now).ProgressDeadline(set, began, time.Minute), from.Add(time.Minute); !got.Equal(want) {
			t.Errorf("beside a pod with the wait %q, the deadline is %s, want %s", wait, got, want)
		}
	}
}
