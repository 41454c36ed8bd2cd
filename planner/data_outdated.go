package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/planner/internal/query"
)

// refuseOutdatedData refuses a plan in which kept volumes would take the place of a database's current data.
func (d *dataRules) refuseOutdatedData() {
	for _, x := range d.order {
		after, isSet := x.Object.(*object.StatefulSet)
		if !isSet {
			continue
		}
		current, _ := d.currentObject(after.Ref())
		if before, ok := current.(*object.StatefulSet); ok && x.Current != current && d.covers(after.Ref()) {
			d.refuseFormerVolume(x, before, after)
			d.refuseFormerReplicas(x, before, after)
		}
	}
}

// refuseFormerVolume refuses the return to a volume that a newer one has replaced, as in a major upgrade.
func (d *dataRules) refuseFormerVolume(x *plan.Object, before, after *object.StatefulSet) {
	for _, h := range d.dataOf(before) {
		if h.volume == nil || h.member > 0 || h.volume.Spec.Of.IsZero() || !h.volume.DeclaredBackup(before).Dumps() {
			continue
		}
		isGivenUp := slices.ContainsFunc(d.r.Removals, func(r plan.Removal) bool { return r.Ref == h.volume.Ref() })
		writtenMounts(&after.Spec.Pod, func(path string, v *object.Volume) {
			if path != h.path || v.Size == 0 || v.Name == h.volume.Spec.As || isGivenUp {
				return
			}
			former := d.volumeAt(after, v, h)
			if used := former.Status.InUse; !used.IsZero() && used.Before(h.volume.Status.InUse) {
				d.refuseOutdated(x, fmt.Sprintf("%s would return to %s, which lacks all writes to %s.\n\n"+
					"Apply a configuration that keeps the current volume. To give up its writes instead, add: removed { from = %[3]s }",
					x.Address, former.Ref().Address(), h.volume.Ref().Address()))
			}
		})
	}
}

// refuseFormerReplicas refuses to add the members of an earlier replicated set to a server that has run alone since.
// They could elect one of themselves.
func (d *dataRules) refuseFormerReplicas(x *plan.Object, before, after *object.StatefulSet) {
	ranAlone := before.Replicas() == 1 && !before.Spec.Replicated && !query.HasPrimaryProbe(before) && before.Status.Rollout.Phase == object.RolloutStable
	if !ranAlone || !after.Spec.Replicated || !query.HasPrimaryProbe(after) {
		return
	}
	var blocks []string
	for kept := range d.v.VolumesOf(before.Ref()) {
		if kept.Spec.Member > 0 && kept.Spec.Node != "" && !kept.Destroyed() && object.UsesVolume(after, kept) {
			blocks = append(blocks, fmt.Sprintf("removed {\n  from = %s\n  lifecycle { destroy = true }\n}", kept.Ref().Address()))
		}
	}
	if len(blocks) > 0 {
		d.refuseOutdated(x, "The added members of "+x.Address+" would start with the volumes that they had earlier, which lack the latest writes.\n\n"+
			"Apply these blocks with one member first, and then delete them again:\n\n"+strings.Join(blocks, "\n"))
	}
}

func (d *dataRules) refuseOutdated(x *plan.Object, detail string) {
	d.fail(x, "", "Volume has outdated data", detail)
	d.diags[len(d.diags)-1].Code = object.CodeGuard
}
