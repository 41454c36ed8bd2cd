package scheduler

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// imageMatchers returns what the images of a template require of a node, and a key for that.
func imageMatchers(v *state.Snapshot, namespace string, t *object.PodTemplate) (key string, out []matcher) {
	if v == nil {
		return "", nil
	}
	unpullable := t.UnpullableImages()
	for _, c := range slices.Concat(t.Init, t.Containers) {
		r := v.ImageRecord(namespace, t.Pinned(c.Image))
		if r == nil {
			if _, digest, pinned := strings.Cut(t.Pinned(c.Image), "@"); pinned && object.IsBuiltImage(c.Image) {
				key += digest
				out = append(out, missingBuild(digest))
			}
			continue
		}
		text := object.UnplacedPlatform + " (" + strings.Join(r.Spec.Config.Platforms, ", ") + ")"
		key, out = key+text, append(out, matcher{text: text, match: r.Spec.Config.RunsOn})
		if image := object.PresentImage(r.Spec.Digest); r.Spec.Import != nil {
			unpullable = slices.DeleteFunc(unpullable, func(x string) bool { return x == image })
			key, out = key+image, append(out, matcher{text: "of a release that cannot fetch imported images", match: func(n *object.Node) bool {
				return n.Format() >= object.KindImageRecord.Since() || !n.LacksImages([]string{image})
			}})
		}
	}
	if len(unpullable) > 0 {
		key += fmt.Sprintf(" never %q", unpullable)
		out = append(out, matcher{text: `without an image that has pull = "never" (berth image import)`, match: func(n *object.Node) bool { return !n.LacksImages(unpullable) }})
	}
	return key, out
}

// missingBuild keeps a built image without a record away from the nodes that would ask a registry for it.
func missingBuild(digest string) matcher {
	const buildsSince = 5
	return matcher{text: "without a built image of which the cluster has no record", match: func(n *object.Node) bool {
		return n.Format() >= buildsSince || !n.LacksImages([]string{object.PresentImage(digest)})
	}}
}
