package agent_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestNodeWithoutPodNetworkIsNotReady(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		w.net.broken.Store(true)
		ref := w.m.create("p", one("web:1"))
		time.Sleep(time.Minute)
		if s := w.m.nodeStatus(); s.Condition != object.NodeNotReady || !strings.Contains(s.Message, "the bridge is gone") {
			t.Errorf("the node is %s: %s", s.Condition, s.Message)
		}
		if s, n := w.m.status(ref), len(w.m.past(ref)); s.Reason != object.ReasonNodeResources || n > 3 {
			t.Errorf("the pod has the reason %q after %d reports", s.Reason, n)
		}

		// The node recovers although no pod tries to start.
		w.m.remove(ref)
		synctest.Wait()
		w.net.broken.Store(false)
		time.Sleep(5 * time.Second)
		if w.condition() != object.NodeReady || w.net.count() != 0 {
			t.Errorf("the node is %s, and %d addresses are in use", w.condition(), w.net.count())
		}
	})
}
