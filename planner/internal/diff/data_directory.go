package diff

import (
	"fmt"
	pathpkg "path"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/planner/internal/query"
	"github.com/berthdev/berth/planner/internal/review"
)

// warnOfHiddenData finds the paths that have data and would no longer show it, although they get no other volume. The masters
// cannot know whether the program still looks there, so this is a finding that a user can accept.
func (d *dataRules) warnOfHiddenData() {
	for _, x := range d.order {
		ref, after := x.Object.Ref(), object.TemplateOf(x.Object)
		now, exists := d.currentObject(ref)
		if after == nil || !d.covers(ref) || !exists || x.Current == now || ref.Kind == object.KindJob || d.currentTemplate(now) == nil {
			continue
		}
		held := d.dataOf(now)
		for _, m := range slices.Concat(writtenDirectories(d.currentTemplate(now)), droppedImageVolumes(d.currentTemplate(now), after)) {
			i := slices.IndexFunc(held, func(h heldData) bool { return h.path == m.Path && !h.isExpected() })
			if i < 0 || d.isIntended(&dataLoss{heldData: held[i]}) {
				continue
			}
			if detail := d.describeHiddenData(x, m, held[i]); detail != "" {
				prevents := d.r.PreventHarm || d.v.PreventsHarm(d.r.Stack)
				found := object.Diagnostic{Address: x.Address, Summary: "A path would no longer have its data", Detail: detail, NeedsConsent: prevents && !d.isReturn()}
				d.diags = append(d.diags, review.Finding(plan.FindingDataHidden, found))
			}
		}
	}
}

// describeHiddenData returns how a workload loses the data of one of its mounts, or "" if it does not. A stateful set that gives
// up only some of its volumes has probably moved their data, as a database has after a major upgrade.
func (d *dataRules) describeHiddenData(x *plan.Object, m object.Mount, h heldData) string {
	after := object.TemplateOf(x.Object)
	was, is := writtenDirectories(d.currentTemplate(h.workload)), writtenDirectories(after)
	if slices.Contains(is, m) {
		return ""
	}
	for _, other := range is {
		isNew := other.Volume == m.Volume && !slices.Contains(was, other)
		switch {
		case isNew && other.Path == m.Path:
			return fmt.Sprintf("%s has its data at %s in %s of the volume %q, and would get %s instead. Berth does not move files, and creates a missing directory empty.",
				x.Address, m.Path, describeDirectory(m.Directory), m.Volume, describeDirectory(other.Directory))
		case isNew && other.Directory == m.Directory && !mountsAt(after, m.Path):
			return fmt.Sprintf("%s has its data at %s, and would get it at %s instead. A program that still uses the former path starts without it.", x.Address, m.Path, other.Path)
		}
	}
	hasMovedData := x.Object.Ref().Kind == object.KindStatefulSet && len(after.Persistent()) > 0
	if h.volume == nil || hasMovedData || mountsAt(after, m.Path) {
		return ""
	}
	if object.UsesVolume(x.Object, h.volume) {
		return fmt.Sprintf("%s has its data at %s in %s, and would start without it. The volume keeps the data. Mount that directory again.", x.Address, m.Path, h.volume.Ref().Address())
	}
	return fmt.Sprintf("%s has its data at %s in %s, and would start without it. The volume keeps the data. Mount it again, or confirm that it is no longer needed:\n\n%s",
		x.Address, m.Path, h.volume.Ref().Address(), strings.TrimSuffix(d.freshStartBlocks([]dataLoss{{heldData: h, heir: x}}), "\n"))
}

// droppedImageVolumes returns a mount for each container with image_volumes, if the next template has no persistent volume.
func droppedImageVolumes(t, next *object.PodTemplate) (out []object.Mount) {
	for _, c := range slices.Concat(t.Init, t.Containers) {
		if c.ImageVolumes != "" && len(next.Persistent()) == 0 {
			out = append(out, object.Mount{Volume: c.ImageVolumes, Path: query.ImagePaths(&c)})
		}
	}
	return out
}

// mountsAt reports whether a template mounts anything at, above or below a path.
func mountsAt(t *object.PodTemplate, path string) bool {
	return slices.ContainsFunc(slices.Concat(t.Init, t.Containers), func(c object.Container) bool {
		return slices.ContainsFunc(c.Mounts, func(m object.Mount) bool { return overlap(pathpkg.Clean(m.Path), path) })
	})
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
