package plan

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Build is an image that the client can deliver. The plan lists it in its Uploads wherever it is needed and missing.
type Build struct {
	Address string             `json:"address,omitempty"` // of its image block
	Digest  string             `json:"digest,omitempty"`  // empty until the client has built it
	Config  object.ImageConfig `json:"config,omitzero"`
	// Replace makes the plan use this build even where the cluster has an earlier one of the same source.
	Replace bool `json:"replace,omitempty"`
	// Push says that the client will push the image to the registry in its name.
	Push bool `json:"push,omitempty"`
	// FixedPlatforms says that the image block names its platforms, instead of following the nodes.
	FixedPlatforms bool `json:"fixed_platforms,omitempty"`
}

// Imports returns the images whose tags existing workloads follow: the records and the builds of the request. With
// PinOff, these are only the built images, which cannot run without a pin.
func (o Options) Imports(records iter.Seq[*object.ImageRecord]) ImportedImages {
	x := NewImportedImages(records)
	if o.PinImages == PinOff {
		maps.DeleteFunc(x.records, func(key importKey, _ *object.ImageRecord) bool { return !object.IsBuiltImage(key.name) })
	}
	return x.With(o.Builds)
}

// With returns the images as they will be when some builds have been delivered.
func (x ImportedImages) With(builds map[string]Build) ImportedImages {
	x.builds = builds
	return x
}

// digestOf returns the digest of a tag in a scope, or "". The first upload of a build wins unless it is replaced.
func (x ImportedImages) digestOf(scope, tag string) string {
	build := x.builds[tag]
	if r := x.Find(scope, tag); r != nil && !build.Replace && !build.Push {
		return r.Spec.Digest
	}
	return build.Digest
}

// SkipBuilt ends the search for the built images that Imported has not found, because neither nodes nor registries
// define them. Those that the client has yet to build are left out of the result.
func (x *Images) SkipBuilt(builds map[string]Build) {
	x.list = slices.DeleteFunc(x.list, func(a lookup) bool {
		if _, declared := builds[a.image]; declared {
			return true
		}
		if !object.IsBuiltImage(a.image) {
			return false
		}
		x.imported = append(x.imported, a.result(object.PinnedImage{Why: "the cluster does not have this built image"}))
		return true
	})
}

// Without returns the question without the built images, and without those that have yet to be pushed.
func (q Question) Without(builds map[string]Build) Question {
	built := func(reference string) bool {
		tag, _, _ := strings.Cut(reference, "@")
		return object.IsBuiltImage(tag) || builds[tag].Push
	}
	q.Known = slices.DeleteFunc(q.Known, built)
	q.Configs = slices.DeleteFunc(q.Configs, built)
	return q
}

// builds checks the images that a request offers.
func (c *checker) builds(r *Request) {
	digests := map[string]string{}
	for _, image := range slices.Sorted(maps.Keys(r.Options.Builds)) {
		build := r.Options.Builds[image]
		digests[image] = build.Digest
		if build.Push == object.IsBuiltImage(image) {
			c.add("options.builds", "has %.200q, which must either be pushed or have the host %s", image, object.BuiltImageHost)
			return
		}
	}
	if len(digests) > 0 && len(r.Configured()) == 0 {
		c.add("options.builds", "is only for the desired states of configurations")
	}
	if err := CheckDigests(digests); err != nil {
		c.add("options.builds", "is invalid: %v", err)
	}
}
