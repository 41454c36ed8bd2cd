package nodereport

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func volumeOn(node, name string) *object.PersistentVolume {
	return &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "default", Name: name},
		Spec: object.PersistentVolumeSpec{Size: 100 << 30, Node: node, Source: object.VolumeSource{ID: "default." + name + ".1"}}}
}

func TestVolumeReports(t *testing.T) {
	used := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	first := volumeOn("n1", "db")
	first.Status.InUse = used
	w := newCluster(t, first, volumeOn("n2", "other"))
	report := func(name, id string, data object.VolumeData) object.PersistentVolumeStatus {
		t.Helper()
		ref := volumeOn("", name).Ref()
		w.report(object.Report{Node: "n1", Volumes: []object.VolumeReport{{Ref: ref, ID: id, Data: data}}})
		return w.get(ref).(*object.PersistentVolume).Status
	}
	told := func() string {
		var out []string
		for e := range state.All[*object.Event](w.store.Snapshot(), object.KindEvent) {
			out = append(out, fmt.Sprintf("%s %s %d", e.Spec.About.Name, e.Spec.Reason, e.Spec.Count))
		}
		slices.Sort(out)
		return strings.Join(out, ", ")
	}
	const mine = "default.db.1"
	for _, c := range []struct {
		used object.Bytes // in percent
		told string
	}{
		{10, ""},
		{89, ""},
		{90, "db volume_nearly_full 1"},
		{95, "db volume_nearly_full 1"},
		{86, "db volume_nearly_full 1"},
		{92, "db volume_nearly_full 1"},
		{84, "db volume_nearly_full 1"},
		{91, "db volume_nearly_full 2"},
		{100, "db volume_full 1, db volume_nearly_full 2"},
		{95, "db volume_full 1, db volume_nearly_full 2"},
		{100, "db volume_full 1, db volume_nearly_full 2"},
		{50, "db volume_full 1, db volume_nearly_full 2"},
		{120, "db volume_full 2, db volume_nearly_full 2"},
	} {
		s := report("db", mine, object.VolumeData{Used: c.used << 30})
		if s.Data.Used != c.used<<30 || !s.InUse.Equal(used) {
			t.Errorf("%+v", s)
		}
		if have := told(); have != c.told {
			t.Errorf("at %d %%: %s; want %s", c.used, have, c.told)
		}
	}
	report("db", mine, object.VolumeData{Trouble: "its disk is gone"})
	report("db", mine, object.VolumeData{Trouble: "its disk is gone", Used: 1})
	if have := told(); !strings.Contains(have, "db volume_trouble 1") {
		t.Error(have)
	}
	if s := report("db", "default.db.0", object.VolumeData{Used: 7}); s.Data.Used == 7 {
		t.Error("a report of an earlier volume was taken")
	}
	if s := report("other", "default.other.1", object.VolumeData{Used: 7}); s.Data.Used == 7 {
		t.Error("a report of another node's volume was taken")
	}
}

// Data that only a node knows becomes a volume once, and never takes the name of another volume.
func TestNodeReportsUnknownData(t *testing.T) {
	w := newCluster(t, volumeOn("n1", "known"))
	report := object.Report{Node: "n1"}
	for _, id := range []string{"default.known.1", "default.known.0123456789", "default.new.0123456789"} {
		report.Found = append(report.Found, object.FoundVolume{Source: object.VolumeSource{ID: id}})
	}
	for range 2 {
		w.report(report)
	}
	volumes := slices.Collect(state.All[*object.PersistentVolume](w.store.Snapshot(), object.KindVolume))
	if len(volumes) != 3 {
		t.Fatalf("%d volumes", len(volumes))
	}
	for i, want := range []string{"known", "known-found-", "new"} {
		if x := volumes[i]; !strings.HasPrefix(x.Name, want) || x.Unclaimed() != (i > 0) || x.Spec.Node != "n1" {
			t.Errorf("%s: %+v", x.Name, x.Spec)
		}
	}
}

func TestFoundDataIsNeverFull(t *testing.T) {
	x := volumeOn("n1", "db")
	x.Spec.Size, x.Spec.Found = 1<<20, true
	w := newCluster(t, x)
	w.report(object.Report{Node: "n1", Volumes: []object.VolumeReport{{Ref: x.Ref(), ID: x.Spec.Source.ID, Data: object.VolumeData{Used: 1 << 30}}}})
	if s := w.get(x.Ref()).(*object.PersistentVolume).Status; s.Data.Used != 1<<30 || s.Warned != 0 {
		t.Errorf("the status is %+v", s)
	}
}
