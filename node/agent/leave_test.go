package agent_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

func (m *masters) setLeftError(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.leftError = err
}

// stopBesideLaggingNode requests the stop of a ready pod whose removal node n2 does not acknowledge.
func stopBesideLaggingNode(w *world) object.Ref {
	w.m.told(object.WatchSynced, 1)
	ref := w.m.create("web", one("web:1"))
	w.m.wait(w.t, ref, time.Minute, "ready", ready)
	w.m.setLeftError(object.Errorf(object.CodeTimeout, ref, "its removal from services is not acknowledged by n2"))
	w.m.stop(ref)
	return ref
}

func TestStopWaitsForALaggingNodeAndNamesIt(t *testing.T) {
	inNetwork(t, func(w *world, _ *tool) {
		ref := stopBesideLaggingNode(w)
		time.Sleep(timing.LeaveWait - time.Second)
		if s := w.m.status(ref); len(w.running()) != 1 || !strings.Contains(s.Message, "n2") {
			w.t.Fatalf("%d containers run, and the status is %+v", len(w.running()), s)
		}
		if s := w.m.wait(w.t, ref, 2*time.Second, "stopped", phase(object.PodStopped)); s.Message != "scaled in" || s.Reason != "" {
			w.t.Errorf("the final status is %+v", s)
		}
		w.stop()
		if !slices.ContainsFunc(w.m.events, func(e object.NodeEvent) bool { return e.Warning && e.Pod == ref && strings.Contains(e.Message, "n2") }) {
			w.t.Errorf("no warning names the node: %+v", w.m.events)
		}
	})
}

func TestStopWaitsThroughTheFailureOfAMaster(t *testing.T) {
	inNetwork(t, func(w *world, _ *tool) {
		ref := stopBesideLaggingNode(w)
		w.m.setLeftError(errAway)
		time.Sleep(timing.Suspicion)
		if len(w.running()) != 1 {
			w.t.Fatal("the pod has stopped")
		}
		w.m.setLeftError(nil)
		close(w.m.left)
		w.m.wait(w.t, ref, time.Second, "stopped", phase(object.PodStopped))
	})
}

func TestShutdownDoesNotWaitForALaggingNode(t *testing.T) {
	inNetwork(t, func(w *world, _ *tool) {
		ref := stopBesideLaggingNode(w)
		time.Sleep(3 * time.Second)
		w.agent.Halt()
		w.m.wait(w.t, ref, time.Second, "stopped", phase(object.PodStopped))
	})
}

func TestNodeThatCannotApplyARemovalIsNotReady(t *testing.T) {
	inNetwork(t, func(w *world, x *tool) {
		w.m.told(object.WatchSynced, 5, endpoints("a", 5, "p"))
		x.set(func() { x.fail = errors.New("iptables has failed") })
		w.m.told(object.WatchBookmark, 6, endpoints("a", 6))
		w.m.networkIndex.Store(6)
		time.Sleep(timing.Heartbeat + timing.StaleView + time.Second)
		if s := w.m.nodeStatus(); s.Condition != object.NodeNotReady || !strings.Contains(s.Message, "cannot apply") {
			w.t.Errorf("the node is %s: %s", s.Condition, s.Message)
		}
		x.set(func() { x.fail = nil })
		w.m.told(object.WatchBookmark, 7)
		time.Sleep(2 * time.Second)
		if s := w.m.nodeStatus(); s.Condition != object.NodeReady {
			w.t.Errorf("after the repair, the node is %s: %s", s.Condition, s.Message)
		}
	})
}
