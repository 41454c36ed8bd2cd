package datasource_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// declareReplay gives the set a replay command, and the nodes a release that runs it.
func (c *cluster) declareReplay(lag time.Duration) {
	c.write(func(v *state.Snapshot, changes *object.Changeset) {
		set, _ := state.Find[*object.StatefulSet](v, c.volume(0).Spec.Of)
		after := set.Clone().(*object.StatefulSet)
		after.Spec.Pod.Volumes = []object.Volume{{Name: "data", Size: 1, Backup: &object.VolumeBackupSpec{Replay: []string{"replay"}, ArchiveLag: object.Duration(lag)}}}
		changes.Update(set, after)
		for n := range state.All[*object.Node](v, object.KindNode) {
			changes.SetStatus(n, &object.NodeStatus{Condition: object.NodeReady, Attributes: map[string]string{object.FormatAttribute: strconv.Itoa(object.ReplaySince)}})
		}
	})
}

// planned returns the plan for the volume that would get a backup.
func (c *cluster) planned(r plan.DataRequest) (plan.VolumeData, error) {
	r.Volume = c.volume(0).Ref()
	d, err := datasource.New(c.store.Snapshot(), c.survey, at(14)).Choose(c.volume(0), &r)
	if err != nil {
		return plan.VolumeData{}, err
	}
	for _, x := range datasource.Describe(d).Volumes {
		if x.Backup != nil {
			return x, nil
		}
	}
	c.t.Fatal("no volume gets a backup")
	return plan.VolumeData{}, nil
}

func TestWhenTheArchiveIsReplayed(t *testing.T) {
	for name, tc := range map[string]struct {
		lag     time.Duration
		lost    bool
		request plan.DataRequest
		want    string
	}{
		"after a loss":             {time.Minute, true, plan.DataRequest{}, "at5 replayed"},
		"unless a backup is named": {time.Minute, true, plan.DataRequest{ID: "at3"}, "at3"},
		"or it only reads others":  {0, true, plan.DataRequest{}, "at5"},
		"not in place of a dump":   {time.Minute, false, plan.DataRequest{}, "at5"},
		"to a time":                {time.Minute, false, plan.DataRequest{Replay: true, At: at(4)}, "at3 replayed"},
		"before all backups":       {time.Minute, false, plan.DataRequest{Replay: true, At: at(1)}, "at3 replayed"},
		"to the future":            {time.Minute, false, plan.DataRequest{Replay: true, At: at(20)}, "refused"},
		"without its own archive":  {0, false, plan.DataRequest{Replay: true}, "refused"},
	} {
		c := newCluster(t, false)
		c.declareReplay(tc.lag)
		c.saved("/nightly", 3, data(0, 0, 0))
		c.saved("/nightly", 5, data(0, 0, 0))
		if tc.lost {
			c.lose(0)
		}
		got := "refused"
		x, err := c.planned(tc.request)
		if err == nil {
			got = x.Backup.ID
		}
		if x.Replay != nil && x.Replay.To.Equal(tc.request.At) {
			got += " replayed"
		}
		if got != tc.want {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, tc.want)
		}
	}
}

func TestBackupOfReplacedDataIsNotTheNewest(t *testing.T) {
	c := newCluster(t, true)
	other := c.saved("/nightly", 3, object.VolumeSource{ID: "shop.single.0000000000"}).Volume
	c.saved("/nightly", 4, data(0, 0, 0))
	c.saved("/nightly", 5, data(1, 0, 0))
	if err := c.request(plan.DataRequest{From: other}); err != nil {
		t.Fatal(err)
	}
	c.write(func(_ *state.Snapshot, changes *object.Changeset) {
		status := c.volume(0).Status
		status.Data.Done = c.volume(0).Spec.Task.ID
		changes.SetStatus(c.volume(0), &status)
	})
	if x, err := c.planned(plan.DataRequest{}); err != nil || x.Backup.ID != "at3" || x.OfReplaced || !x.Stages || c.volume(0).NewestBackup().ID != "at3" {
		t.Errorf("the newest backup: %+v, %v", x, err)
	}
	if x, err := c.planned(plan.DataRequest{ID: "at5"}); err != nil || !x.OfReplaced {
		t.Errorf("a backup of the replaced data: %+v, %v", x, err)
	}
	c.lose(0)
	c.lose(1)
	if err := c.request(plan.DataRequest{}); err != nil || c.outcome() != "at3 empty" {
		t.Errorf("after a loss: %s, %v", c.outcome(), err)
	}
}
