package datasource_test

import (
	"testing"

	"github.com/berthdev/berth/cluster/plan"
)

func TestRestoreOfASetUsesTheNewestData(t *testing.T) {
	for _, tc := range []struct {
		name       string
		replicated bool
		lost       int // the number of members
		since      func(*cluster)
		id, want   string
	}{
		{"only backups", false, 2, func(*cluster) {}, "", "at3 at4"},
		{"a survivor returns to the same run", false, 1, func(*cluster) {}, "", "at3 at4"},
		{"its disk was found", false, 2, func(c *cluster) { c.found("n2", data(0, 1, 0)) }, "", "n2 at4"},
		{"its disk was found beside a survivor", false, 1, func(c *cluster) { c.found("n2", data(0, 1, 0)) }, "", "n2 n1"},
		{"the disk of another member was found", false, 2, func(c *cluster) { c.found("n2", data(1, 1, 0)) }, "", "at3 n2"},
		{"a backup is named", false, 2, func(c *cluster) { c.found("n2", data(0, 1, 0)) }, "at3", "at3 at4"},
		{"a surviving replica", true, 1, func(*cluster) {}, "", "empty n1"},
		{"a clock that is behind", false, 2, func(c *cluster) { c.saved("/nightly", 1, data(0, 1, 0)) }, "", "at1 at4"},
		{"a clock that is behind, without a loss", false, 0, func(c *cluster) { c.saved("/nightly", 1, data(0, 1, 0)) }, "", "at1 at4"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, tc.replicated)
			c.saved("/nightly", 3, data(0, 0, 0))
			c.saved("/nightly", 4, data(1, 0, 0))
			tc.since(c)
			for member := range tc.lost {
				c.lose(member)
			}
			if err := c.request(plan.DataRequest{Set: true, ID: tc.id}); err != nil || c.outcome() != tc.want {
				t.Errorf("got %q and the error %v, want %q", c.outcome(), err, tc.want)
			}
		})
	}
}

// The files of a member may contain its identity, so they must not become those of the member that a request names.
func TestRepeatedRestoreGivesFilesToTheirOwnMember(t *testing.T) {
	c := newCluster(t, true)
	c.saved("/nightly", 3, data(0, 0, 0))
	c.saved("/nightly", 4, data(1, 0, 0))
	for _, attempt := range []string{"first", "second"} {
		if err := c.request(plan.DataRequest{Set: true}); err != nil || c.outcome() != "empty at4" {
			t.Fatalf("the %s restore gives %q and the error %v, want the newest backup in the second member", attempt, c.outcome(), err)
		}
	}
}
