package volume

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestMoveNamesThePodThatKeepsRestarting(t *testing.T) {
	now := time.Unix(1000, 0)
	for restarts, want := range []bool{false, true} {
		x := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: "state"}}
		x.Spec.Move = &object.VolumeMove{Phase: object.MoveStarting, Since: now, Ready: 1}
		p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "shop", Name: "poll-0", Owner: object.Ref{Kind: object.KindStatefulSet, Namespace: "shop", Name: "poll"}}}
		p.Status.Containers = []object.ContainerStatus{{Restarts: restarts}}
		w := reconcile.NewWork("volume", state.Load(1, []object.Object{x}).Snapshot(), now)
		m := &mover{Work: w, volumes: []*object.PersistentVolume{x}, pods: []*object.Pod{p}, move: *x.Spec.Move}
		if m.awaitStart(); m.move.Phase != object.MoveStarting || strings.Contains(m.move.Message, "until pod poll-0 stops restarting") != want {
			t.Errorf("after %d restarts: %+v", restarts, m.move)
		}
	}
}
