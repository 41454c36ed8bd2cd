package agent_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

// nothingApplied is the lowest index at which the masters wait for a node. They do not for index 0.
const nothingApplied = 1

// The rules of the earlier agent still lead to a pod that has left in the meantime, so that pod must keep waiting.
func TestARestartedAgentIsAwaitedUntilItHasAView(t *testing.T) {
	inNetwork(t, func(w *world, x *tool) {
		close(x.drained)
		w.m.told(object.WatchSynced, 5, endpoints("a", 4, "p", "q"))
		w.stop()
		w.start()
		for _, wait := range []time.Duration{0, 2 * timing.Heartbeat} { // before and after it uses the saved view
			<-time.After(wait + time.Second)
			if got := w.m.lastReport().Applied; got != nothingApplied {
				t.Errorf("the agent acknowledges index %d before the masters have sent a view", got)
			}
		}

		w.m.told(object.WatchSynced, 9, endpoints("a", 4, "p", "q"))
		<-time.After(100 * time.Millisecond) // much less than a heartbeat
		if got := w.m.lastReport().Applied; got != 9 {
			t.Errorf("the agent acknowledges index %d instead of 9", got)
		}
	})
}

func TestAKilledAgentDoesNotRestoreARouteThatItHasRemoved(t *testing.T) {
	inNetwork(t, func(w *world, x *tool) {
		close(x.drained)
		w.m.told(object.WatchSynced, 5, endpoints("a", 4, "stopped", "q"))
		<-time.After(time.Minute)
		w.m.told(object.WatchBookmark, 6, endpoints("a", 6, "q"))
		path := filepath.Join(w.dir, "agent", "network.cbor")
		atCrash, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		w.stop()
		if err := os.WriteFile(path, atCrash, 0o600); err != nil {
			t.Fatal(err)
		}

		x.set(func() { x.views = nil })
		w.start()
		<-time.After(timing.SecondTry) // the first master does not answer
		w.m.told(object.WatchSynced, 7, endpoints("a", 6, "q"))
		if x.last() == nil {
			t.Fatal("the agent has applied no view")
		}
		x.set(func() {
			for _, v := range x.views {
				if slices.ContainsFunc(v.Endpoints[0].Spec.Ready, func(e object.Endpoint) bool { return e.Pod == "stopped" }) {
					t.Errorf("the view of index %d leads to the stopped pod again", v.Index)
				}
			}
		})
	})
}

func TestTheSavedViewServesWhileMastersHang(t *testing.T) {
	inNetwork(t, func(w *world, x *tool) {
		w.m.told(object.WatchSynced, 5, endpoints("a", 4, "p"))
		w.stop()
		x.set(func() { x.views = nil })
		w.start()
		<-time.After(2 * timing.SecondTry)
		synctest.Wait()
		if v := x.last(); v == nil || len(v.Endpoints) != 1 {
			t.Fatalf("the node has the view %+v", v)
		}
	})
}
