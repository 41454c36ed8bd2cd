package agent

import (
	"reflect"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestViewAppliesPatches(t *testing.T) {
	version := func(n uint64, pods ...string) *object.Endpoints {
		e := &object.Endpoints{Meta: object.Meta{Kind: object.KindEndpoints, Namespace: "default", Name: "web", Version: n}}
		for _, pod := range pods {
			e.Spec.Ready = append(e.Spec.Ready, object.Endpoint{Pod: pod})
		}
		return e
	}
	first, second, third := version(1, "a", "b"), version(2, "b", "c"), version(3, "c")
	patch := func(from, to *object.Endpoints) object.WatchEvent {
		return object.WatchEvent{Op: object.WatchPatch, Ref: to.Ref(), Patch: object.DiffEndpoints(from, to)}
	}
	v := newView()
	v.put(first)
	if _, err := v.resolve(patch(second, third)); !object.IsCode(err, object.CodeGone) {
		t.Fatalf("a patch after a missing one: %v", err)
	}
	for repeated := range 2 {
		e, err := v.resolve(patch(first, second))
		if err != nil {
			t.Fatal(err)
		}
		v.event(e)
		v.event(object.WatchEvent{Op: object.WatchBookmark, Index: 2})
		if got, left := v.take(); !reflect.DeepEqual(got.Endpoints[0], second) || left != (repeated == 0) {
			t.Errorf("after %d repetitions the view has %+v, and left is %t", repeated, got.Endpoints[0], left)
		}
	}
}
