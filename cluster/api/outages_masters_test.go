package api_test

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestDrainKeepsTheMajorityOfMasters(t *testing.T) {
	for _, x := range []struct {
		name, running, lost, node string
		refused                   bool
	}{
		{"one master", "a", "", "a", false},
		{"two masters", "a b", "", "b", false},
		{"three masters", "a b c", "", "b", false},
		{"a follower while one is lost", "a b", "c", "b", true},
		{"the leader while one is lost", "a b", "c", "a", true},
		{"the lost one", "a b", "c", "c", false},
		{"a node without a master", "a b", "c", "worker", false},
		{"one of four is lost", "a b c", "d", "b", true},
		{"one of five is lost", "a b c d", "e", "b", false},
	} {
		t.Run(x.name, func(t *testing.T) {
			w := newWorld(t, strings.Fields(x.running)...)
			if x.lost != "" { // Raft has not noticed it yet
				w.shared.mu.Lock()
				w.shared.masters = append(w.shared.masters, object.Master{Name: x.lost, API: "127.0.0.1:1", Voter: true, Alive: true})
				w.shared.mu.Unlock()
			}
			w.write(readyNode(x.node, "127.0.0.1:1"))
			admin := w.admin()
			err := admin.StartDrain(t.Context(), x.node, false)
			if x.refused {
				if e := wantCode(t, err, object.CodeGuard); !strings.Contains(e.Message, "for a majority (there is no heartbeat from "+x.lost) {
					t.Errorf("the refusal does not name the lost master: %v", e)
				}
				err = admin.StartDrain(t.Context(), x.node, true)
			}
			if err != nil {
				t.Fatal(err)
			}
			if outages, err := admin.Outages(t.Context(), x.node); err != nil || (len(outages) > 0) != x.refused {
				t.Errorf("after the drain: %v, %v", outages, err)
			}
		})
	}
}
