package clustertest

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestWatchEndsAtARemovedMasterThatStillRuns(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{})
	victim, ctx := c.Follower(), testContext(t)
	removed := false
	err := c.Client(c.Address(victim)).WatchNetwork(ctx, 0, func(e object.WatchEvent) error {
		if e.Op == object.WatchSynced {
			must(t, c.Master(c.Leader()).RemoveMaster(ctx, victim))
			removed = true
		}
		return nil
	})
	if !removed || !object.IsCode(err, object.CodeNoLeader) {
		t.Errorf("the watch ended with %v", err)
	}
}
