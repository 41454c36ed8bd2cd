package imagepin

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A restart renews the pins of a workload. A workload that is added next gets the new content, although
// the container that started last still runs the former one.
func TestResolveImagesAfterARestart(t *testing.T) {
	var objects []object.Object
	content := func(c string) string { return "sha256:" + strings.Repeat(c, 64) }
	pinnedWeb := func(image, digest string) *object.Deployment {
		pod := object.PodTemplate{Containers: []object.Container{{Name: "web", Image: image}}, Images: map[string]string{image: digest}}
		return &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "default"}, Spec: object.DeploymentSpec{Pod: pod}}
	}
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	// runs adds a deployment with a pin, and a pod of it that runs the former content.
	runs := func(name, pin string, restarted, started time.Time) {
		d := pinnedWeb("web:1", pin)
		d.Name, d.Spec.Restarted = name, restarted
		meta := func(kind object.Kind, owner object.Ref) object.Meta {
			return object.Meta{Kind: kind, Namespace: "default", Name: name, Owner: owner}
		}
		set := &object.ReplicaSet{Meta: meta(object.KindReplicaSet, d.Ref())}
		objects = append(objects, d, set, &object.Template{Meta: meta(object.KindTemplate, object.Ref{}), Spec: pinnedWeb("web:1", content("a")).Spec.Pod},
			&object.Pod{Meta: meta(object.KindPod, set.Ref()), Spec: object.PodSpec{Template: name, Node: "n1"}, Status: object.PodStatus{Phase: object.PodRunning,
				Containers: []object.ContainerStatus{{Name: "web", State: "running", Image: "docker.io/library/web@" + content("a"), Started: started}}}})
	}
	expect := func(when, want string) {
		t.Helper()
		pat := caller.Request{Identity: caller.Identity{Name: "pat", Role: object.RolePlanner}}
		r := new(caller.GrantCache).Reader(pat, state.Load(1, objects).Snapshot(), at)
		got := newestContents(r.State, readableContainers(r, []string{"web:1"}))
		if got["web:1"] != want {
			t.Errorf("%s: %+v; want %s", when, got, want)
		}
	}
	runs("restarted", content("b"), at, at.Add(-time.Hour))
	expect("before a restarted pod runs", content("b"))
	runs("scaled", content("a"), time.Time{}, at.Add(time.Minute))
	expect("after a pod with the former pin has started", content("b"))
	objects = append(objects, &object.Revision{Meta: object.Meta{Kind: object.KindRevision, Name: "other-1"}, Spec: object.RevisionSpec{Stack: "other", Time: at.Add(time.Hour), Images: map[string]string{"web:1": content("a")}}})
	expect("after another stack has pinned the tag", content("b"))
	objects = append(objects, &object.Revision{Meta: object.Meta{Kind: object.KindRevision, Name: "shop-1"}, Spec: object.RevisionSpec{Time: at.Add(time.Hour), Images: map[string]string{"web:1": content("a")}}})
	expect("after a later apply has pinned the tag", content("a"))
}
