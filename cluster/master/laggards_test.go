package master

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

func TestLaggingNodeDelaysARolloutOnce(t *testing.T) {
	longAgo := time.Unix(1, 0)
	for name, x := range map[string]struct {
		status object.NodeStatus
		wait   time.Duration
	}{
		"ready":     {object.NodeStatus{Condition: object.NodeReady}, timing.LeaveWait},
		"not ready": {object.NodeStatus{Condition: object.NodeNotReady, Since: longAgo}, timing.Heartbeat},
		"silent":    {object.NodeStatus{Condition: object.NodeReady, SilentSince: longAgo}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := state.Load(1, []object.Object{&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: x.status}})
			b, l := &heartbeats{heard: map[string]heartbeat{}}, laggards{}
			stopPod := func(index uint64, want time.Duration) {
				began := time.Now()
				for waits := true; waits && time.Since(began) < time.Minute; {
					request, cancel := context.WithTimeout(t.Context(), time.Second)
					waits = len(l.await(request, b, store.Snapshot, time.Now, index)) > 0
					cancel()
				}
				if took := time.Since(began); took < want || took > want+time.Second {
					t.Errorf("%s: the wait for index %d took %s, want %s", name, index, took, want)
				}
			}
			b.record("n1", 9, time.Now())
			stopPod(10, x.wait)
			stopPod(11, 0)
			b.record("n1", 11, time.Now())
			stopPod(12, x.wait)
		})
	}
}
