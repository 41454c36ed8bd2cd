package compose

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
)

// Image is what the configuration of an image says about its data.
type Image struct {
	Volumes []string // its VOLUME paths
	OnBuild []string // the instructions that run when it is the base of a build
	Unknown string   // the reason why the configuration could not be read
}

// ImageReader returns the images of some references. A conversion calls it at most once.
type ImageReader func(references []string) map[string]Image

// imageOrigin says where the VOLUME paths of a service's image come from.
type imageOrigin struct {
	reference string   // the pulled image or the base of the build; empty for FROM scratch
	volumes   []string // the paths that the Dockerfile adds
	unknown   string   // the reason why the origin is not known
}

// findStatelessPods marks the pods that are known to have no data. All others get a volume for the VOLUME paths of
// their images, which Docker keeps across updates. That costs little if a mount ties the pod to its node anyway.
func (c *converter) findStatelessPods() {
	candidates := slices.DeleteFunc(slices.Clone(c.pods), (*pod).mountsData)
	origins := map[*service]imageOrigin{}
	for _, p := range candidates {
		for _, s := range p.members {
			origins[s] = c.originOf(s)
		}
	}
	images := c.readOrigins(origins)
	for _, p := range candidates {
		p.stateless = true
		for _, s := range p.members {
			paths, unknown := s.volumePaths(origins[s], images)
			if len(s.unmounted(paths)) > 0 {
				p.stateless = false
			} else if unknown != "" {
				p.stateless = false
				s.unknownVolumes = unknown
			}
		}
	}
}

// mountsData reports whether a pod mounts a persistent volume, or a path of its node that may have an application's
// data. On another node, such a path would start empty.
func (p *pod) mountsData() bool {
	for _, s := range p.members {
		for _, m := range s.mounts {
			persistent := m.volume != nil && (!m.memory || !p.owns(m.volume))
			if persistent || m.hostPath != "" && m.source != "" {
				return true
			}
		}
	}
	return false
}

func (c *converter) originOf(s *service) imageOrigin {
	image := c.known(s.Get("image")).Peek()
	switch {
	case s.build != nil:
		return c.buildOrigin(s.build.users[0].Get("build"))
	case image == "":
		return imageOrigin{unknown: "its name depends on a variable without a value"}
	case s.Get("pull_policy").Peek() == "never":
		return imageOrigin{unknown: "it does not come from a registry"}
	}
	return imageOrigin{reference: image}
}

// readOrigins reads each image that the origins refer to.
func (c *converter) readOrigins(origins map[*service]imageOrigin) map[string]Image {
	var references []string
	for _, origin := range origins {
		if origin.reference != "" {
			references = append(references, origin.reference)
		}
	}
	if c.ReadImages == nil || len(references) == 0 {
		return nil
	}
	slices.Sort(references)
	return c.ReadImages(slices.Compact(references))
}

// volumePaths returns the known VOLUME paths of a service's image, and the reason why it may have more.
func (s *service) volumePaths(origin imageOrigin, images map[string]Image) (paths []string, unknown string) {
	if origin.reference == "" {
		return origin.volumes, origin.unknown
	}
	image, asked := images[origin.reference]
	if !asked {
		return origin.volumes, "the conversion was offline"
	}
	paths = slices.Concat(origin.volumes, image.Volumes)
	if s.build != nil {
		paths = append(paths, triggeredVolumes(image.OnBuild)...)
	}
	return paths, image.Unknown
}

// unmounted returns the paths that no mount of the service covers.
func (s *service) unmounted(paths []string) []string {
	var targets []string
	for _, m := range s.mounts {
		targets = append(targets, m.target)
	}
	return object.UnmountedPaths(paths, targets)
}

// storeImageVolumes gives a container the volume for the VOLUME paths of its image.
func (p *pod) storeImageVolumes(s *service) {
	s.block.Set("image_volumes", draft.Literal(p.persistentVolume(s.state).Label))
	reason := s.unknownVolumes
	if reason == "" {
		return
	}
	if p.privateWords.Find(reason) != nil { // It may name the registry.
		reason = "it could not be read"
	}
	p.Check(s.block, cmp.Or(s.Get("build"), s.Get("image")), "A volume ties %s to its node, because the VOLUME paths of its image are unknown: %s. "+
		"If it has none, remove image_volumes and that volume.", s.Key, reason)
}

// reportMovingPorts warns that the published ports of a stateless pod have no fixed address.
func (p *pod) reportMovingPorts() {
	if !p.stateless || p.object.Kind != object.KindDeployment {
		return
	}
	at := cmp.Or(p.main.Get("ports"), p.main.Node)
	if mode := p.main.Get("network_mode"); mode.Peek() == "host" {
		at = mode
	} else if !slices.ContainsFunc(p.ports, func(x port) bool { return x.published }) {
		return
	}
	p.Check(p.block, at, "%s has no data, so its pods and their published ports can move to other nodes. "+
		"For a fixed address, add an ingress, or a constraint for one node.", p.main.Key)
}
