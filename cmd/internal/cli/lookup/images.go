package lookup

import (
	"context"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/image/registries"
)

// PinFlag chooses how the tags of images are resolved.
type PinFlag struct {
	PinImages string `enum:"auto,cluster,off" default:"auto" env:"BERTH_PIN_IMAGES" placeholder:"MODE" group:"images" help:"How to resolve image tags to digests: auto (from imports, registries, and then pods of the same namespace), cluster (without registries) or off."`
}

// registryTakes is how long a registry may take to answer one request.
const registryTakes = 3 * time.Second

// AskRegistries returns a function that finds the digests of images in registries, with the credentials of
// this machine.
func AskRegistries(ctx context.Context) func(plan.Question) map[string]plan.RegistryAnswer {
	return func(q plan.Question) map[string]plan.RegistryAnswer {
		out := map[string]plan.RegistryAnswer{}
		for reference, a := range registries.Ask(ctx, registryTakes, slices.Concat(q.New, q.Known), q.Configs) {
			out[reference] = plan.RegistryAnswer{Digest: a.Digest, Gone: a.Gone, Why: a.Why, Config: a.Config}
		}
		return out
	}
}

// Repin resolves the tags of a workload's images again. It returns the digests to pin, and all
// images for the output. Images that cannot be resolved keep their digest. how is the value of
// PinFlag.
func Repin(s *cli.Session, cl *client.Client, w object.Workload, how string) (map[string]string, []object.PinnedImage) {
	x := plan.ImagesOfPods(w)
	if how != plan.PinOff {
		records, _ := client.List[*object.ImageRecord](s.Ctx, cl, object.KindImageRecord, client.ListOptions{}) // older masters have none
		x.Imported(plan.NewImportedImages(slices.Values(records)))
	}
	images := x.Off()
	if how != plan.PinOff && !s.Simulated() {
		if q, any := x.Question(); any {
			x.Answer(cl.ResolveImages(s.Ctx, q))
		}
		if q := x.Unknown(); how == plan.PinAuto && !q.Empty() {
			q.Configs = q.New
			answers := AskRegistries(s.Ctx)(q)
			x.Registries(answers)
			for _, a := range answers {
				if a.Config != nil { // without the record, pods may go to nodes of any platform
					_ = cl.RecordImage(s.Ctx, object.ImageRecordSpec{Namespace: w.Ref().Namespace, Digest: a.Digest, Config: *a.Config})
				}
			}
		}
		images = x.Result()
	}
	return plan.Repinned(w, images), images
}
