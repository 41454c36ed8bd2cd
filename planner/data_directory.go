package planner

import (
	"fmt"
	pathpkg "path"
	"slices"
	"strconv"

	"github.com/berthdev/berth/cluster/object"
)

// warnOfOtherDirectories warns if a path that has data is to show another directory of the same
// volume. It is no error, because the masters cannot know what that directory contains.
func (d *dataRules) warnOfOtherDirectories() {
	for _, x := range d.order {
		after := object.TemplateOf(x.Object)
		if after == nil || len(after.Volumes) == 0 || !d.covers(x.Object.Ref()) {
			continue
		}
		now, exists := d.currentObject(x.Object.Ref())
		if !exists || x.Current == now {
			continue
		}
		before := d.currentTemplate(now)
		if before == nil {
			continue
		}
		was, is := writtenDirectories(before), writtenDirectories(after)
		for _, m := range was {
			i := slices.IndexFunc(is, func(o object.Mount) bool { return o.Volume == m.Volume && o.Path == m.Path })
			if i < 0 || slices.Contains(is, m) || !slices.ContainsFunc(d.dataOf(now), func(h heldData) bool { return h.path == m.Path && !h.isExpected() }) {
				continue
			}
			d.warn(x, "Another directory of the volume", fmt.Sprintf("%s has its data at %s in %s of the volume %q, and would get %s instead. Berth does not move files, and creates a missing directory empty.",
				x.Address, m.Path, describeDirectory(m.Directory), m.Volume, describeDirectory(is[i].Directory)))
		}
	}
}

// writtenDirectories returns the distinct volumes, paths and directories of the mounts by which a
// template writes directories.
func writtenDirectories(t *object.PodTemplate) (out []object.Mount) {
	for _, c := range slices.Concat(t.Init, t.Containers) {
		for _, m := range c.Mounts {
			place := object.Mount{Volume: m.Volume, Path: pathpkg.Clean(m.Path), Directory: m.Directory}
			if !m.ReadOnly && m.File == "" && !slices.Contains(out, place) {
				out = append(out, place)
			}
		}
	}
	return out
}

func describeDirectory(dir string) string {
	if dir == "" {
		return "the top directory"
	}
	return "the directory " + strconv.Quote(dir)
}
