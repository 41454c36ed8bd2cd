package view

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestSilentNodeIsMarked(t *testing.T) {
	now := time.Unix(100, 0)
	for condition, want := range map[object.NodeCondition]string{object.NodeReady: "ready, silent", object.NodeLost: "lost"} {
		n := &object.Node{Status: object.NodeStatus{Condition: condition, SilentSince: now, Network: object.NodeNetwork{Problem: "outdated"}}}
		if got := Cell(object.KindNode, "STATUS", n, now); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
