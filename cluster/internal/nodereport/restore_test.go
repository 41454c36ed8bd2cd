package nodereport

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestKeepNewerData(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	used := func(name, digest string) *object.PersistentVolume {
		x := volumeOn("n1", name)
		x.Spec.Source.ID, x.Spec.Stack, x.Status.InUse = "default."+name+"."+digest, "shop", now
		return x
	}
	const first, second = "0123456789", "9876543210"
	empty, destroyed, enforced := used("empty", first), used("destroyed", first), used("enforced", first)
	empty.Status.InUse, destroyed.Spec.Destroyed, enforced.Spec.Source.Enforced = time.Time{}, now, true
	young, pod := used("young", first), &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: "db-0"}}
	young.Status.InUse, pod.Status.Started = time.Time{}, now
	pod.Spec.Node, pod.Spec.Volumes = "n1", []object.PodVolume{{Volume: young.Name, Source: young.Spec.Source}}
	saved := newCluster(t, used("same", first), used("replaced", first)).store.Snapshot()
	present := newCluster(t, used("same", first), used("replaced", second), used("new", first), empty, destroyed, enforced, young, pod).store.Snapshot()

	v, err := KeepNewerData(saved, present, "master/restore", now)
	if err != nil {
		t.Fatal(err)
	}
	if v.Index() != saved.Index() {
		t.Errorf("the index is %d, want %d", v.Index(), saved.Index())
	}
	var found []string
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		if x.Unclaimed() {
			found = append(found, x.Name+" "+x.Spec.Size.String())
		}
	}
	other := "replaced-found-" + object.Digest("default.replaced." + second)[:6]
	if want := []string{"enforced 100Gi", "new 1Mi", other + " 1Mi", "young 1Mi"}; !slices.Equal(found, want) {
		t.Errorf("the found volumes are %q, want %q", found, want)
	}
	events := slices.Collect(state.All[*object.Event](v, object.KindEvent))
	if !slices.ContainsFunc(events, func(e *object.Event) bool {
		return e.Spec.About.Name == other && strings.HasPrefix(e.Spec.Message, "different data of volume.replaced")
	}) {
		t.Errorf("none of the %d events says that %s has different data", len(events), other)
	}
}
