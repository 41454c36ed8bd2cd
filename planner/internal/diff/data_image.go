package diff

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// The data rules run before a plan pins its images, so they treat the VOLUME paths of a container with
// image_volumes as a single path, which is named after the repository. The real paths of a running
// image matter only when a new mount hides one of them.
const imagePathsPrefix = "the VOLUME paths of "

func imagePaths(c *object.Container) string {
	repository, _, _ := strings.Cut(c.Image, "@")
	if name, tag, ok := strings.CutLast(repository, ":"); ok && !strings.Contains(tag, "/") {
		repository = name
	}
	return imagePathsPrefix + repository
}

func isImagePaths(path string) bool { return strings.HasPrefix(path, imagePathsPrefix) }

// currentTemplate returns the template of a current workload for the data rules. It has no image_volumes
// where the image is known to store nothing, and has an ordinary mount for each stored VOLUME path
// that the plan covers with a mount.
func (d *dataRules) currentTemplate(o object.Object) *object.PodTemplate {
	t := object.TemplateOf(d.v.WithTemplate(o))
	if t == nil || len(t.Volumes) == 0 {
		return t
	}
	var next []object.Container
	if heir := d.heirOf(o); heir != nil {
		if after := object.TemplateOf(heir.Object); after != nil {
			next = slices.Concat(after.Init, after.Containers)
		}
	}
	resolve := func(list []object.Container) []object.Container {
		list = slices.Clone(list)
		for i := range list {
			if c := &list[i]; c.ImageVolumes != "" {
				if r := d.v.ImageRecord(o.Head().Namespace, t.Pinned(c.Image)); r != nil {
					resolveImageVolumes(c, c.Unmounted(r.Spec.Config.Volumes), next)
				}
			}
		}
		return list
	}
	out := *t
	out.Init, out.Containers = resolve(t.Init), resolve(t.Containers)
	return &out
}

// resolveImageVolumes does the work of currentTemplate for a container whose stored paths are known.
func resolveImageVolumes(c *object.Container, stored []string, next []object.Container) {
	remaining := stored
	if i := slices.IndexFunc(next, func(n object.Container) bool { return n.Name == c.Name }); i >= 0 {
		remaining = next[i].Unmounted(stored)
	}
	for _, dir := range stored {
		if !slices.Contains(remaining, dir) {
			c.Mounts = append(slices.Clip(c.Mounts), object.Mount{Volume: c.ImageVolumes, Path: dir, Directory: object.ImageVolumeDirectory(dir)})
		}
	}
	if len(remaining) == 0 {
		c.ImageVolumes = ""
	}
}
