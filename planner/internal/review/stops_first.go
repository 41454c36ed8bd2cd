package review

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
	"github.com/berthdev/berth/planner/internal/query"
	"github.com/berthdev/berth/planner/internal/words"
)

// announceStopsFirst reports which pods stop before the next ones start, because each needs a directory of its node for itself.
func (rv *reviewer) announceStopsFirst(_ *state.Snapshot, p *object.Plan) {
	for d, x := range query.WrittenBy[*object.Deployment](p) {
		if strategy := d.Spec.Update.Strategy; strategy == "recreate" || strategy == "blue_green" {
			continue
		}
		dir, pods := SoleWriters(rv.after, x)
		if len(pods) == 0 {
			continue
		}
		detail := fmt.Sprintf("Stops %s first: it writes %s on %s", pods[0].Name, dir, pods[0].Spec.Node)
		if len(pods) > 1 {
			detail = fmt.Sprintf("Stops each pod first, before the next one starts in its place: it writes %s on its node (%s)", dir, words.DescribePods(pods))
		}
		detail += "; shared = true on that volume lets them overlap."
		if len(pods) == 1 && len(d.Spec.Update.Steps) > 0 {
			detail += " The steps of its update are skipped, because they need both versions at once."
		}
		rv.warn(x.Ref, "", "Stops first", "%s", detail)
	}
}

// SoleWriters returns the pods that the change of a deployment replaces, if each has a directory of its node for itself.
func SoleWriters(after overlay.State, x *object.PlannedChange) (dir string, pods []*object.Pod) {
	d := *x.After.Object.(*object.Deployment)
	now, exists := state.Find[*object.Deployment](after.Base, cmp.Or(x.From, x.Ref))
	if !exists || !query.ReplacesPods(x) || d.Replicas() == 0 {
		return "", nil
	}
	d.Status = now.Status
	d.Spec.Pod.Volumes = slices.DeleteFunc(slices.Clone(d.Spec.Pod.Volumes), func(m object.Volume) bool { // the status is that of the present version
		volume, ok := after.Get(object.Ref{Kind: object.KindVolume, Namespace: d.Namespace, Name: m.Volume}).(*object.PersistentVolume)
		return ok && volume.Spec.Shared
	})
	if dir = object.AloneIn(&d); dir == "" {
		return "", nil
	}
	return dir, slices.DeleteFunc(query.PodsIn(after.Base, now.Ref()), func(p *object.Pod) bool { return !query.Live(p) })
}
