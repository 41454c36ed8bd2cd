package network

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// ringWith returns the ready nodes n0, n1 and so on, each with the nodes that it cannot reach.
func ringWith(unreachable ...string) (g ring) {
	for i, names := range unreachable {
		n := &object.Node{Meta: object.Meta{Name: fmt.Sprint("n", i)}}
		n.Status.Condition, n.Status.Network.Unreachable = object.NodeReady, names
		g = append(g, way{node: n.Name, peer: n})
	}
	return g
}

func TestIsolationNeedsTwoConnectedPeers(t *testing.T) {
	outdated := ringWith("me", "me")
	outdated[1].peer.Status.SilentSince = time.Unix(1, 0)
	for name, x := range map[string]struct {
		ring
		want bool
	}{
		"cut from both":          {ringWith("me", "me"), true},
		"two nodes are cut off":  {ringWith("me,n2", "me,n2", "me,n0,n1"), true},
		"no node reaches any":    {ringWith("me,n1", "me,n0"), false},
		"peers have no verdict":  {ringWith("", ""), false},
		"one peer":               {ringWith("me"), false},
		"one of the two is gone": {outdated, false},
	} {
		if got := x.excludes("me"); got != x.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestOnlyNeighborsRepeatKnownFailures(t *testing.T) {
	g := ringWith("", "n3,n4,n6", "", "", "", "", "")
	g[0].peer.Status.SilentSince = time.Unix(1, 0)
	peers := g.peers(func(way) int { return 1500 })
	got := g.toReport(peers, []string{"n0", "n3", "n4", "n5", "n6"}, []string{"n6"})
	if !slices.Equal(got, []string{"n3", "n5", "n6"}) {
		t.Errorf("got %v, want the neighbor, the new failure and the node's own finding", got)
	}
	if !peers[0].Excused || !peers[0].Suspected || !peers[4].Suspected {
		t.Errorf("the silent and the named node are not watched: %+v", peers)
	}
}
