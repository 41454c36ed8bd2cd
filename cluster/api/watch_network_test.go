package api_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"
	"weak"

	"github.com/berthdev/berth/cluster/object"
)

// A node that asks for it gets patches of endpoints, and only what the network needs of other nodes. Older
// nodes get whole objects.
func TestWatchOfTheNetwork(t *testing.T) {
	w := newWorld(t, "m1", "m2")
	ends := &object.Endpoints{Meta: object.Meta{Kind: object.KindEndpoints, Namespace: "default", Name: "web"}}
	node := &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "other"}}
	update := func(o object.Object, part object.Part) uint64 {
		c := object.Changeset{}
		if part == object.PartStatus {
			c.UpdateStatus(w.get(o.Ref()), o)
		} else {
			c.Update(w.get(o.Ref()), o)
		}
		w.propose(c)
		return w.get(o.Ref()).Head().Version
	}
	w.write(ends, node)
	n1 := w.as("n1", "node")
	since := update(ends, object.PartSpec)
	before := w.get(ends.Ref()).(*object.Endpoints)
	update(&object.Node{Meta: node.Meta, Status: object.NodeStatus{Images: []string{"app:1"}}}, object.PartStatus)
	update(&object.Node{Meta: node.Meta, Status: object.NodeStatus{Images: []string{"app:1"}, Address: "10.0.0.9:7410"}}, object.PartStatus)
	update(&object.Endpoints{Meta: ends.Meta, Spec: object.EndpointsSpec{Ready: []object.Endpoint{{Pod: "web-0"}}}}, object.PartSpec)

	read := func(watch func(context.Context, uint64, func(object.WatchEvent) error) error, want ...string) (got []object.WatchEvent) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := watch(ctx, since, func(e object.WatchEvent) error {
			if e.Op != object.WatchBookmark {
				got = append(got, e)
			}
			if e.Ref == ends.Ref() {
				return errDone
			}
			return nil
		})
		if !errors.Is(err, errDone) || !slices.Equal(lines(got), want) {
			t.Fatalf("got %q and %v, want %q", lines(got), err, want)
		}
		return got
	}
	if whole := read(n1.WatchNetwork, "update other", "update other", "update web"); len(whole[1].Object.Object.(*object.Node).Status.Images) != 1 {
		t.Error("an older node does not get the whole node")
	}
	got := read(n1.WatchNetworkChanges, "update other", "patch web")
	if s := got[0].Object.Object.(*object.Node).Status; s.Address == "" || len(s.Images) > 0 {
		t.Errorf("the status of the node is %+v", s)
	}
	if after := got[1].Patch.Apply(before); after == nil || !after.Spec.Serves("web-0", "") {
		t.Errorf("the patch %+v gives %+v", got[1].Patch, after)
	}
}

// A watch that gets no events does not keep the state of its last one in memory.
func TestQuietWatchKeepsNoSnapshot(t *testing.T) {
	w := newWorld(t, "m1")
	n1, admin := w.as("n1", "node"), w.admin()
	first := weak.Make(w.shared.store.Snapshot())
	err := n1.WatchPods(t.Context(), "n1", 0, func(object.WatchEvent) error {
		for i := 0; first.Value() != nil; i++ {
			if i == 100 {
				return errors.New("the snapshot is still in memory")
			}
			if _, err := admin.Create(t.Context(), configMap("default", fmt.Sprint("c", i), nil)); err != nil {
				return err
			}
			runtime.GC()
		}
		return errDone
	})
	if !errors.Is(err, errDone) {
		t.Fatal(err)
	}
}
