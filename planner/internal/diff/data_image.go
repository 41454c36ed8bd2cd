package diff

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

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
