package datasource_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestRemovalConfirmsSources(t *testing.T) {
	down := datasource.Listing{Err: errors.New("unreachable")}
	record := func(c *cluster, member int, saved *object.BackupCopy) {
		c.write(func(_ *state.Snapshot, changes *object.Changeset) {
			changes.SetStatus(c.volume(member), &object.PersistentVolumeStatus{InUse: midnight, Backup: saved})
		})
	}
	for _, tc := range []struct {
		name       string
		replicated bool
		since      func(*cluster)
		want       string
	}{
		{"a listed backup", false, func(*cluster) {}, ""},
		{"another store is down", false, func(c *cluster) { c.survey["/hourly"] = down }, ""},
		{"its store is down", false, func(c *cluster) { c.survey["/nightly"] = down }, "cannot be read"},
		{"its store is empty", false, func(c *cluster) { c.survey["/nightly"] = datasource.Listing{} }, "no longer has"},
		{"its store has no block", false, func(c *cluster) { record(c, 0, c.saved("/former", 4, data(0, 0, 0))) }, "no backup block"},
		{"no backup is known", false, func(c *cluster) { record(c, 0, nil); c.survey["/nightly"] = down }, "cannot be read"},
		{"a replica survives", true, func(c *cluster) { c.survey["/nightly"] = down }, ""},
		{"the replica needs a backup too", true, func(c *cluster) {
			record(c, 1, c.saved("/hourly", 4, data(1, 0, 0)))
			c.survey["/hourly"] = down
			c.write(func(v *state.Snapshot, changes *object.Changeset) {
				changes.Update(c.volume(1), datasource.Lose(v, c.volume(1), at(11)))
			})
		}, "cannot be read"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, tc.replicated)
			record(c, 0, c.saved("/nightly", 3, data(0, 0, 0)))
			tc.since(c)
			p, err := datasource.New(c.store.Snapshot(), c.survey, at(12)).PlanRemoval(t.Context().Err, "n0")
			if err != nil || len(p.Volumes) == 0 {
				t.Fatalf("the volume would be deleted: %v", err)
			}
			if got := p.Volumes[0].Unconfirmed; !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
