package api_test

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// A restart renews the pins of a workload. A workload that is added next gets the new content, although
// the container that started last still runs the former one.
func TestResolveImagesAfterARestart(t *testing.T) {
	w, at := newWorld(t, "m1"), time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	// runs adds a deployment with a pin, and a pod of it that runs the former content.
	runs := func(name, pin string, restarted, started time.Time) {
		d := pinnedWeb("web:1", pin)
		d.Name, d.Spec.Restarted = name, restarted
		meta := func(kind object.Kind, owner object.Ref) object.Meta {
			return object.Meta{Kind: kind, Namespace: "default", Name: name, Owner: owner}
		}
		set := &object.ReplicaSet{Meta: meta(object.KindReplicaSet, d.Ref())}
		w.write(d, set, &object.Template{Meta: meta(object.KindTemplate, object.Ref{}), Spec: pinnedWeb("web:1", content("a")).Spec.Pod},
			&object.Pod{Meta: meta(object.KindPod, set.Ref()), Spec: object.PodSpec{Template: name, Node: "n1"}, Status: object.PodStatus{Phase: object.PodRunning,
				Containers: []object.ContainerStatus{{Name: "web", State: "running", Image: "docker.io/library/web@" + content("a"), Started: started}}}})
	}
	expect := func(when, want string) {
		t.Helper()
		got, err := w.as("pat", "planner").ResolveImages(t.Context(), object.ImageQuestion{Images: []string{"web:1"}})
		if err != nil || got.Images[0].Digest != want {
			t.Errorf("%s: %+v, %v; want %s", when, got, err, want)
		}
	}
	runs("restarted", content("b"), at, at.Add(-time.Hour))
	expect("before a restarted pod runs", content("b"))
	runs("scaled", content("a"), time.Time{}, at.Add(time.Minute))
	expect("after a pod with the former pin has started", content("b"))
	w.write(&object.Revision{Meta: object.Meta{Kind: object.KindRevision, Name: "shop-1"}, Spec: object.RevisionSpec{Time: at.Add(time.Hour), Images: map[string]string{"web:1": content("a")}}})
	expect("after a later apply has pinned the tag", content("a"))
}
