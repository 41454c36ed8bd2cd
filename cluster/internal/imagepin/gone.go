package imagepin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/internal/imports"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// keptFor returns the architectures for which the cluster keeps a digest for all workloads of a stack that run it
// after a plan.
func keptFor(v *state.Snapshot, p *object.Plan, x *object.PinnedImage) (archs []string) {
	image := x.Image + "@" + x.Digest
	first := true
	for _, w := range slices.Concat(starters(v, p), unchanged(v, p)) {
		if !slices.Contains(object.ImagesOf(w.Object), image) {
			continue
		}
		kept := imports.PulledFor(v, w.Ref().Namespace, image)
		if !first {
			kept = slices.DeleteFunc(kept, func(arch string) bool { return !slices.Contains(archs, arch) })
		}
		archs, first = kept, false
	}
	return archs
}

// goneDetail explains what follows from a pinned digest that its registry has deleted.
func goneDetail(v *state.Snapshot, p *object.Plan, x *object.PinnedImage) string {
	effect := "The cluster keeps no copy, so new pods cannot start on nodes that lack the image."
	if archs := keptFor(v, p, x); len(archs) > 0 {
		effect = fmt.Sprintf("New pods on %s nodes start from the cluster's copies, which backups do not include.", strings.Join(archs, " and "))
	}
	advice := "Push the image again, or use another tag."
	if x.Now != "" {
		advice = fmt.Sprintf("The tag is %s now. To run that: %s.", x.Now, restartHints(v, p.Stack, x.By))
	}
	return fmt.Sprintf("The registry no longer has %s@%s, to which pods of %s are pinned. %s %s", x.Image, x.Digest, strings.Join(x.By, ", "), effect, advice)
}

// uncheckedPins returns one warning for all pinned images about which their registries have given no answer.
func uncheckedPins(p *object.Plan) object.Diagnostics {
	const mostNamed = 3
	var images []string
	for _, x := range p.Images {
		if x.From == object.PinnedByPlan && !x.Gone && x.Why != "" {
			images = append(images, fmt.Sprintf("%s (%s)", x.Image, x.Why))
		}
	}
	if len(images) == 0 {
		return nil
	}
	slices.Sort(images)
	images = slices.Compact(images)
	if more := len(images) - mostNamed; more > 0 {
		images = append(images[:mostNamed], fmt.Sprintf("and %d more", more))
	}
	return object.Diagnostics{{Severity: object.SeverityWarning, Summary: "Pinned images were not checked",
		Detail: "It is not known whether these tags have moved, or whether their registries still have the pinned digests: " + strings.Join(images, ", ") + ". Pods keep their digests. To plan without registries, pass --pin-images cluster."}}
}
