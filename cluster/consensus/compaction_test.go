package consensus

import (
	"fmt"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestLogIsCompactedInProportionToTheState(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		l := newCluster(t, 1, inMemory, func(c *Config) { c.SnapshotEntries = 400 }).leader()
		objects := 0
		for _, step := range []struct{ objects, entries int }{{1, 100}, {250, 250}, {900, 400}} {
			var c object.Changeset
			for ; objects < step.objects; objects++ {
				c.Create(configMap(fmt.Sprint("c", objects), "x"))
			}
			if _, err := l.Propose(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			eventually(t, fmt.Sprint("a threshold of ", step.entries), func() bool { return l.raft.ReloadableConfig().SnapshotThreshold == uint64(step.entries) })
		}
	})
}
