package datasource_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

func (c *cluster) lose(member int) {
	c.write(func(v *state.Snapshot, changes *object.Changeset) {
		changes.Update(c.volume(member), datasource.Lose(v, c.volume(member), at(12)))
	})
}

// request carries out a request for the first member.
func (c *cluster) request(r plan.DataRequest) error {
	r.Volume = c.volume(0).Ref()
	d, err := datasource.New(c.store.Snapshot(), c.survey, at(13)).Choose(c.volume(0), &r)
	if err == nil {
		c.write(func(_ *state.Snapshot, changes *object.Changeset) { d.Write(changes) })
	}
	return err
}

func TestEmptyKeepsTheOnlyCurrentCopy(t *testing.T) {
	for name, tc := range map[string]struct {
		other func(*cluster)
		want  string
	}{
		"has data":        {func(*cluster) {}, "empty n1"},
		"awaits a source": {func(c *cluster) { c.lose(1) }, "n0 waits"},
		"downloads a backup": {func(c *cluster) {
			c.write(func(_ *state.Snapshot, changes *object.Changeset) {
				x := c.volume(1).Clone().(*object.PersistentVolume)
				x.Spec.Task = x.RefillTask(*c.saved("/nightly", 4, data(1, 0, 0)), at(12))
				changes.Update(c.volume(1), x)
			})
		}, "n0 at4"},
		"is on a lost node": {func(c *cluster) {
			c.write(func(v *state.Snapshot, changes *object.Changeset) {
				n, _ := v.Get(object.Ref{Kind: object.KindNode, Name: "n1"})
				changes.SetStatus(n, &object.NodeStatus{Condition: object.NodeLost})
			})
		}, "n0 n1"},
	} {
		t.Run("the other member "+name, func(t *testing.T) {
			c := newCluster(t, true)
			tc.other(c)
			if err := c.request(plan.DataRequest{Empty: true}); c.outcome() != tc.want {
				t.Errorf("got %q and the error %v, want %q", c.outcome(), err, tc.want)
			}
		})
	}
}

// A node that is out of touch may have finished the download, and its pod may have written since.
func TestReplacedDownloadIsKeptUnlessItsNodeReports(t *testing.T) {
	for condition, kept := range map[object.NodeCondition]bool{object.NodeReady: false, object.NodeLost: true} {
		c := newCluster(t, false)
		c.saved("/nightly", 3, data(0, 0, 0))
		c.write(func(v *state.Snapshot, changes *object.Changeset) {
			x := c.volume(0).Clone().(*object.PersistentVolume)
			x.Spec.Task = x.RefillTask(*c.saved("/hourly", 4, data(0, 0, 0)), at(12))
			changes.Update(c.volume(0), x)
			n, _ := v.Get(object.Ref{Kind: object.KindNode, Name: "n0"})
			changes.SetStatus(n, &object.NodeStatus{Condition: condition})
		})
		if err := c.request(plan.DataRequest{ID: "at3"}); err != nil {
			t.Fatal(err)
		}
		left := slices.Collect(c.store.Snapshot().VolumesWithData(data(0, 0, 0).ID))
		if len(left) != 1 || left[0].Spec.Until.After(at(13)) != kept {
			t.Errorf("on a node that is %s, the download is left as %+v", condition, left)
		}
	}
}

func TestRequestedPlanSaysNothingOfWaiting(t *testing.T) {
	c := newCluster(t, false)
	c.saved("/nightly", 3, data(0, 0, 0)).Of.Origin = "other"
	c.saved("/nightly", 4, data(1, 0, 0))
	d, err := datasource.New(c.store.Snapshot(), c.survey, at(13)).Choose(c.volume(0), &plan.DataRequest{Volume: c.volume(0).Ref(), Set: true})
	if err != nil {
		t.Fatal(err)
	}
	if warning := datasource.Describe(d).Volumes[1].Waits; !strings.Contains(warning, "db-0-data") || strings.Contains(warning, "waits") {
		t.Errorf("the other member has the warning %q", warning)
	}
}

func TestDecisionsAboutMissingData(t *testing.T) {
	for name, tc := range map[string]struct {
		replicated, empty bool
		missing           []int
		want              string
	}{
		"restore":                   {missing: []int{0}, want: "at3 n1"},
		"start empty":               {missing: []int{0}, empty: true, want: "empty n1"},
		"a replica has survived":    {missing: []int{0}, replicated: true, want: "empty n1"},
		"no replica has survived":   {missing: []int{0, 1}, replicated: true, want: "empty at4"},
		"the only copy is not lost": {missing: []int{1}, replicated: true, empty: true, want: "n0 n1"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, tc.replicated)
			c.saved("/nightly", 3, data(0, 0, 0))
			c.saved("/nightly", 4, data(1, 0, 0))
			for _, member := range tc.missing {
				c.write(func(_ *state.Snapshot, changes *object.Changeset) {
					changes.SetStatus(c.volume(member), &object.PersistentVolumeStatus{InUse: midnight, Data: object.VolumeData{Trouble: "its data is missing on its node"}})
				})
			}
			err := c.request(plan.DataRequest{Empty: tc.empty})
			if c.outcome() != tc.want {
				t.Fatalf("got %q and the error %v, want %q", c.outcome(), err, tc.want)
			}
			if err == nil && c.volume(0).BackupVersion().Restored.IsZero() {
				t.Error("the new data continues the history of the lost data, whose last backup would expire")
			}
		})
	}
}

// The client takes other steps for a restore in place, so it must not approve one plan and get the other.
func TestPlanIsOutdatedWhenDataGoesMissing(t *testing.T) {
	c := newCluster(t, false)
	c.saved("/nightly", 3, data(0, 0, 0))
	digest := func() string {
		d, err := datasource.New(c.store.Snapshot(), c.survey, at(13)).Choose(c.volume(0), &plan.DataRequest{Volume: c.volume(0).Ref()})
		if err != nil {
			t.Fatal(err)
		}
		return datasource.Describe(d).Digest
	}
	before := digest()
	c.reportMissing(0)
	if digest() == before {
		t.Error("the plan has the same digest")
	}
}
