package datasource_test

import (
	"testing"

	"github.com/berthdev/berth/cluster/plan"
)

func TestFirstMemberLoadsTheNewestDump(t *testing.T) {
	c := newCluster(t, true)
	c.saved("/nightly", 3, data(0, 0, 0))
	c.saved("/nightly", 4, data(1, 0, 0))
	c.survey["/nightly"].Copies[1].Dump = true
	c.lose(0)
	c.lose(1)
	if err := c.request(plan.DataRequest{}); err != nil || c.outcome() != "at4 empty" {
		t.Errorf("got %q and the error %v", c.outcome(), err)
	}
}
