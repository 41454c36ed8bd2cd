package agent_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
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

func TestConditionDoesNotWaitForTheAddressFile(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		ref := w.m.create("p", one("web:1"))
		time.Sleep(10 * time.Second)
		w.net.hung.Store(true)
		defer w.net.hung.Store(false)
		w.m.relabel(ref, map[string]string{"role": "primary"})
		synctest.Wait()
		w.trouble.Store(new(errors.New("the disk hangs")))
		time.Sleep(10 * time.Second)
		if w.condition() != object.NodeNotReady {
			t.Errorf("the node is %s", w.condition())
		}
	})
}

// hungRuntime has a self-test that ignores its context, like a write to a frozen file system.
type hungRuntime struct {
	*fake.Runtime
	resumed chan struct{}
}

func (r hungRuntime) SelfTest(context.Context) error {
	<-r.resumed
	return nil
}

func (hungRuntime) Attributes() map[string]string { return nil }

func TestSelfTestThatDoesNotEndHasFailed(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		runtime := hungRuntime{w.r, make(chan struct{})}
		w.stop()
		w.runtime = runtime
		w.start()
		time.Sleep(40 * time.Second)
		if s := w.m.nodeStatus(); s.Condition != object.NodeNotReady || !strings.Contains(s.Message, "has not ended") {
			t.Errorf("the node is %s: %s", s.Condition, s.Message)
		}
		close(runtime.resumed)
		time.Sleep(5 * time.Second)
		if w.condition() != object.NodeReady {
			t.Errorf("the node is %s after the test has ended", w.condition())
		}
	})
}
