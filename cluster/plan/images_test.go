package plan

import (
	"errors"
	"slices"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func web(image, pull string) *object.Deployment {
	d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "shop", Name: "web"}}
	d.Spec.Pod.Containers = []object.Container{{Name: "web", Image: image, Pull: pull}}
	return d
}

func creates(w object.Workload) *object.Plan {
	return &object.Plan{Stack: "shop", Cause: "apply", Changes: []object.PlannedChange{{Ref: w.Ref(), Actions: []string{object.ActionCreate}, After: object.Any{Object: w}}}}
}

// Registries are asked for all tags that were not imported.
func TestImagesAreFoundOut(t *testing.T) {
	known := object.ImageAnswer{Images: []object.PinnedImage{{Image: "web:1", Digest: "sha256:a", From: object.PinnedByPods}}}
	unknown := object.ImageAnswer{Images: []object.PinnedImage{{Image: "web:1", Why: "no node has it", Nowhere: true}}}
	moved := object.ImageAnswer{Images: known.Images, Kept: []object.KeptImage{{PinnedImage: object.PinnedImage{Image: "db:1", Digest: "sha256:old", By: []string{"deployment.db"}}}}}
	for _, c := range []struct {
		name, pull string
		cluster    object.ImageAnswer
		failed     error
		asks       Question
		registries map[string]RegistryAnswer
		want       []object.PinnedImage
	}{
		{name: "only the cluster knows", cluster: known, asks: Question{New: []string{"web:1"}}, want: known.Images},
		{name: "a registry knows", cluster: unknown, asks: Question{New: []string{"web:1"}}, registries: map[string]RegistryAnswer{"web:1": {Digest: "sha256:b"}},
			want: []object.PinnedImage{{Image: "web:1", Digest: "sha256:b", From: object.PinnedByRegistry, Nowhere: true}}},
		{name: "it has none", cluster: unknown, asks: Question{New: []string{"web:1"}}, registries: map[string]RegistryAnswer{"web:1": {Gone: true, Why: "no such tag"}},
			want: []object.PinnedImage{{Image: "web:1", Gone: true, Nowhere: true, Why: "no node has it; no such tag"}}},
		{name: "it does not answer", cluster: unknown, asks: Question{New: []string{"web:1"}}, want: unknown.Images},
		{name: "not to be pulled", pull: "never", cluster: unknown, want: []object.PinnedImage{{Image: "web:1", Gone: true, Nowhere: true, Why: `no node has it, and it is not to be pulled (pull = "never")`}}},
		{name: "pulled at each start", pull: "always", cluster: known, asks: Question{New: []string{"web:1"}}, registries: map[string]RegistryAnswer{"web:1": {Digest: "sha256:b"}},
			want: []object.PinnedImage{{Image: "web:1", Digest: "sha256:b", From: object.PinnedByRegistry}}},
		{name: "a tag has moved", cluster: moved, asks: Question{New: []string{"web:1"}, Known: []string{"db:1", "db:1@sha256:old"}}, registries: map[string]RegistryAnswer{"db:1": {Digest: "sha256:new"}},
			want: []object.PinnedImage{known.Images[0], {Image: "db:1", Digest: "sha256:old", By: []string{"deployment.db"}, Now: "sha256:new"}}},
		{name: "no answer", failed: errors.New("away"), asks: Question{New: []string{"web:1"}}, want: []object.PinnedImage{{Image: "web:1", Why: "the masters could not be asked"}}},
	} {
		x := ImagesOf(creates(web("web:1", c.pull)))
		if q, any := x.Question(); !any || !slices.Equal(q.Images, []string{"web:1"}) || q.Stack != "shop" || (len(q.Anew) > 0) != (c.pull == "always") {
			t.Errorf("%s: %+v", c.name, q)
		}
		x.Answer(c.cluster, c.failed)
		if q := x.Unknown(); !slices.Equal(q.New, c.asks.New) || !slices.Equal(q.Known, c.asks.Known) {
			t.Errorf("%s: registries are asked for %+v, want %+v", c.name, q, c.asks)
		}
		x.Registries(c.registries)
		if got := x.Result(); asJSON(t, got) != asJSON(t, c.want) {
			t.Errorf("%s:\n%s\nwant\n%s", c.name, asJSON(t, got), asJSON(t, c.want))
		}
	}
}

// What cannot be found out stays pinned as it was.
func TestRepinned(t *testing.T) {
	w := web("web:1", "")
	w.Spec.Pod.Images = map[string]string{"web:1": "sha256:a"}
	list := []object.PinnedImage{{Image: "web:1"}}
	if pins := Repinned(w, list); len(pins) != 0 || list[0].Digest != "sha256:a" || list[0].From != object.PinnedByPlan {
		t.Errorf("%v %+v", pins, list)
	}
	list = []object.PinnedImage{{Image: "web:1", Digest: "sha256:b"}}
	if pins := Repinned(w, list); pins["web:1"] != "sha256:b" || list[0].Was != "sha256:a" {
		t.Errorf("%v %+v", pins, list)
	}
}
