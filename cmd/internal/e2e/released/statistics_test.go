package released

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// TestReleasedStatistics checks that the charts keep their samples after an upgrade. No node runs, so none is new.
func TestReleasedStatistics(t *testing.T) {
	eachRelease(t, object.StatisticsSince, func(t *testing.T, c *storedCluster) {
		c.start("master/raft", false)
		web := object.Ref{Kind: object.KindDeployment, Namespace: "shop", Name: "web"}
		stored, err := c.client("tester", string(object.RoleAdmin)).Statistics(t.Context(), web, time.Time{})
		c.check(err)
		if len(stored.Samples) == 0 || stored.Samples[0].Memory == 0 {
			t.Errorf("the master answers with %+v", stored)
		}
	})
}
