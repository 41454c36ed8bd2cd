package api_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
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

// The first pod of a volume is bound before the volume has data, and its node may return with a blank disk.
func TestNodeLearnsThatAVolumeHasData(t *testing.T) {
	w, x := newWorld(t, "m1"), volumeOn("n1", "db")
	x.Status.InUse = time.Now()
	w.write(x, &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: x.Namespace, Name: "db"},
		Spec: object.PodSpec{Node: "n1", Volumes: []object.PodVolume{{Name: "data", Volume: x.Name, Source: x.Spec.Source, Refill: true}}}})
	var got object.PodVolume
	err := w.as("n1", "node").WatchPods(t.Context(), "n1", 0, func(e object.WatchEvent) error {
		if p, ok := e.Object.Object.(*object.Pod); ok {
			got = p.Spec.Volumes[0]
		}
		return errDone
	})
	if !errors.Is(err, errDone) || !got.InUse || got.Refill {
		t.Errorf("the node got %+v and the error %v", got, err)
	}
}
