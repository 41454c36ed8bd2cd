package query

import (
	pathpkg "path"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// WrittenMounts calls f for each path at which a template writes a volume.
func WrittenMounts(t *object.PodTemplate, f func(path string, v *object.Volume)) {
	for _, c := range slices.Concat(t.Init, t.Containers) {
		if i := slices.IndexFunc(t.Volumes, func(v object.Volume) bool { return v.Name == c.ImageVolumes }); i >= 0 {
			f(ImagePaths(&c), &t.Volumes[i])
		}
		for _, m := range c.Mounts {
			if i := slices.IndexFunc(t.Volumes, func(v object.Volume) bool { return v.Name == m.Volume }); i >= 0 && !m.ReadOnly {
				f(pathpkg.Clean(m.Path), &t.Volumes[i])
			}
		}
	}
}

// The data rules run before a plan pins its images, so they treat the VOLUME paths of a container with
// image_volumes as a single path, which is named after the repository. The real paths of a running
// image matter only when a new mount hides one of them.
const imagePathsPrefix = "the VOLUME paths of "

// ImagePaths returns that path for a container.
func ImagePaths(c *object.Container) string {
	repository, _, _ := strings.Cut(c.Image, "@")
	if name, tag, ok := strings.CutLast(repository, ":"); ok && !strings.Contains(tag, "/") {
		repository = name
	}
	return imagePathsPrefix + repository
}

// IsImagePaths reports whether a path is a result of ImagePaths.
func IsImagePaths(path string) bool { return strings.HasPrefix(path, imagePathsPrefix) }
