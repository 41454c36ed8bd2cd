package api_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func volumeOn(node, name string, change ...func(*object.PersistentVolumeSpec)) *object.PersistentVolume {
	v := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "default", Name: name},
		Spec: object.PersistentVolumeSpec{Size: 100 << 30, Node: node, Source: object.VolumeSource{ID: "default." + name + ".1"}}}
	for _, f := range change {
		f(&v.Spec)
	}
	return v
}

// A node sees the volumes that it looks after, also when they come to it later, and all classes.
func TestNodeWatchesItsVolumes(t *testing.T) {
	w := newWorld(t, "m1")
	w.write(volumeOn("n1", "mine"), volumeOn("n2", "other"), &object.VolumeClass{Meta: object.Meta{Kind: object.KindVolumeClass, Name: "fast"}})
	n1, ctx := w.as("n1", "node"), context.Background()
	if answer, err := n1.Report(ctx, object.Report{Node: "n1"}); err != nil || !answer.Storage {
		t.Errorf("%+v, %v", answer, err)
	}
	var got []object.WatchEvent
	move := func(name, to string) {
		x := w.get(volumeOn("", name).Ref())
		after := x.Clone().(*object.PersistentVolume)
		after.Spec.Node = to
		c := object.Changeset{}
		c.Update(x, after)
		w.propose(c)
	}
	err := n1.WatchVolumes(ctx, "n1", 0, func(e object.WatchEvent) error {
		if e.Op != object.WatchBookmark {
			got = append(got, e)
		}
		switch {
		case e.Op == object.WatchSynced:
			move("other", "n1")
			move("mine", "n2")
		case e.Op == object.WatchDelete:
			return errDone
		}
		return nil
	})
	if !errors.Is(err, errDone) {
		t.Fatal(err)
	}
	if want := []string{"create fast", "create mine", "synced", "create other", "delete mine"}; !slices.Equal(lines(got), want) {
		t.Errorf("got %v", lines(got))
	}
	wantCode(t, n1.WatchVolumes(ctx, "n2", 0, func(object.WatchEvent) error { return nil }), object.CodeForbidden)
	for _, k := range []object.Kind{object.KindVolume, object.KindVolumeClass} {
		_, err = n1.List(ctx, k, client.ListOptions{})
		wantCode(t, err, object.CodeForbidden)
	}
	_, err = n1.Get(ctx, volumeOn("", "other").Ref())
	wantCode(t, err, object.CodeForbidden)
}

func TestVolumeReports(t *testing.T) {
	w := newWorld(t, "m1")
	used := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	first := volumeOn("n1", "db")
	first.Status.InUse = used
	w.write(first, volumeOn("n2", "other"))
	n1 := w.as("n1", "node")
	report := func(name, id string, data object.VolumeData) object.PersistentVolumeStatus {
		t.Helper()
		ref := volumeOn("", name).Ref()
		if _, err := n1.Report(context.Background(), object.Report{Node: "n1", Volumes: []object.VolumeReport{{Ref: ref, ID: id, Data: data}}}); err != nil {
			t.Fatal(err)
		}
		return w.get(ref).(*object.PersistentVolume).Status
	}
	told := func() string {
		var out []string
		for e := range state.All[*object.Event](w.shared.store.Snapshot(), object.KindEvent) {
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

// What volumes hold on storage that all nodes reach is room for volumes, too.
func TestRoomOnSharedStorage(t *testing.T) {
	w := newWorld(t, "m1")
	nas := &object.VolumeClass{Meta: object.Meta{Kind: object.KindVolumeClass, Name: "nas"}, Spec: object.VolumeClassSpec{NFS: &object.NFSStorage{Server: "127.0.0.1", Path: "/export"}}}
	files := volumeOn("n2", "files", func(s *object.PersistentVolumeSpec) { s.Class, s.Source.Remote = "nas", true })
	files.Status.Data.Used = 5 << 30
	local := volumeOn("n1", "db")
	local.Status.Data.Used = 1 << 30
	if answer, err := w.as("n1", "node").Report(context.Background(), object.Report{Node: "n1"}); err != nil || answer.Storage {
		t.Errorf("%+v, %v", answer, err)
	}
	w.write(nas, files, local)
	status := object.NodeStatus{CPU: 1000, Address: "10.0.0.1:7410", Room: map[string]object.Bytes{"nas": 20 << 30, object.DefaultClass: 10 << 30}}
	for range 2 {
		if _, err := w.as("n1", "node").Report(context.Background(), object.Report{Node: "n1", Status: &status}); err != nil {
			t.Fatal(err)
		}
		room := w.get(object.Ref{Kind: object.KindNode, Name: "n1"}).(*object.Node).Status.Room
		if room["nas"] != 25<<30 || room[object.DefaultClass] != 10<<30 {
			t.Errorf("%v", room)
		}
	}
}

// Data that only a node knows becomes a volume once, and never takes the name of another volume.
func TestNodeReportsUnknownData(t *testing.T) {
	w := newWorld(t, "m1")
	w.write(volumeOn("n1", "known"))
	report := object.Report{Node: "n1"}
	for _, id := range []string{"default.known.1", "default.known.0123456789", "default.new.0123456789"} {
		report.Found = append(report.Found, object.FoundVolume{Source: object.VolumeSource{ID: id}})
	}
	for range 2 {
		if _, err := w.as("n1", "node").Report(t.Context(), report); err != nil {
			t.Fatal(err)
		}
	}
	volumes, err := client.List[*object.PersistentVolume](t.Context(), w.admin(), object.KindVolume, client.ListOptions{})
	if err != nil || len(volumes) != 3 {
		t.Fatalf("%d volumes, %v", len(volumes), err)
	}
	for i, want := range []string{"known", "known-found-", "new"} {
		if x := volumes[i]; !strings.HasPrefix(x.Name, want) || x.Unclaimed() != (i > 0) || x.Spec.Node != "n1" {
			t.Errorf("%s: %+v", x.Name, x.Spec)
		}
	}
}

func TestNodesLearnWhichImagesToKeep(t *testing.T) {
	w := newWorld(t, "m1")
	pod := object.PodTemplate{Containers: []object.Container{{Name: "c", Image: "nightly:1"}}}
	w.write(&object.Job{Meta: object.Meta{Kind: object.KindJob, Namespace: "default", Name: "nightly"}, Spec: object.JobSpec{Manual: true, Pod: pod}})
	if images, err := w.as("n1", "node").NeededImages(t.Context()); err != nil || !slices.Equal(images, []string{"nightly:1"}) {
		t.Errorf("a job without pods needs %q, %v", images, err)
	}
	_, err := w.as("someone", "reader").NeededImages(t.Context())
	wantCode(t, err, object.CodeForbidden)
}
