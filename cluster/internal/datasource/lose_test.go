package datasource_test

import (
	"testing"

	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// The state has both members on n0, which does not find the data of the first. It may return there only if they were together.
func TestMissingMemberStaysApartFromOneThatArrivedLater(t *testing.T) {
	for name, tc := range map[string]struct {
		arrival     *object.Restoration // of the second member
		bothMissing bool
		together    bool
	}{
		"its data was found there":    {arrival: &object.Restoration{Node: "n1"}},
		"it has always been there":    {together: true},
		"a user has put it there":     {arrival: &object.Restoration{Node: "n1", Target: "n0"}, together: true},
		"both came from one node":     {arrival: &object.Restoration{Node: "n1", Beside: []int{0}}, together: true},
		"the node has lost them both": {arrival: &object.Restoration{Node: "n1"}, bothMissing: true, together: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, true)
			c.saved("/nightly", 3, data(0, 0, 0))
			c.write(func(_ *state.Snapshot, changes *object.Changeset) {
				second := c.volume(1).Clone().(*object.PersistentVolume)
				second.Spec.Node, second.Spec.Restoration = "n0", tc.arrival
				changes.Update(c.volume(1), second)
			})
			c.reportMissing(0)
			if tc.bothMissing {
				c.reportMissing(1)
			}
			d, err := datasource.New(c.store.Snapshot(), c.survey, at(13)).Choose(c.volume(0), &plan.DataRequest{Volume: c.volume(0).Ref()})
			if err != nil {
				t.Fatal(err)
			}
			if node := datasource.Describe(d).Volumes[0].Node; (node == "n0") != tc.together {
				t.Errorf("the plan names the node %q", node)
			}
			c.write(func(_ *state.Snapshot, changes *object.Changeset) { d.Write(changes) })
			first := c.volume(0).Spec
			stays, mayShare := first.Node == "n0", len(first.Restoration.Beside) > 0
			if stays != tc.together || mayShare != tc.together {
				t.Errorf("staying on the node is %t, and permission to share one is %t; want %t", stays, mayShare, tc.together)
			}
		})
	}
}

func (c *cluster) reportMissing(member int) {
	c.write(func(_ *state.Snapshot, changes *object.Changeset) {
		status := &object.PersistentVolumeStatus{InUse: midnight, Data: object.VolumeData{Trouble: "its data is missing on its node"}}
		changes.SetStatus(c.volume(member), status)
	})
}
