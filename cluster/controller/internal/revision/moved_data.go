package revision

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// setWithMovedData returns a database whose data the release moves to a new volume, as in a major upgrade.
// A revert would return it to the outdated one. If the move itself has failed, nothing has been written since.
func (a *reconciler) setWithMovedData(failed object.Ref) *object.StatefulSet {
	for _, r := range sequenceOf(a.State, a.rev) {
		stack, ok := state.Find[*object.Stack](a.State, object.Ref{Kind: object.KindStack, Name: r.Spec.Stack})
		if !ok {
			continue
		}
		open, _ := openHistory(a.State, stack)
		h := historyOf(open)
		for _, ref := range h.order {
			before, isSet := h.base[h.former.Of(ref)].Object.(*object.StatefulSet)
			if !isSet {
				continue
			}
			set, exists := a.get(ref).(*object.StatefulSet)
			if !exists || !movesData(&before.Spec.Pod, &set.Spec.Pod) {
				continue
			}
			if set.Ref() != failed || a.readyAsDeclared(set, &set.Status.Rollout) > 0 {
				return set
			}
		}
	}
	return nil
}

// movesData reports whether a new volume takes over the dumps from one that the pods keep.
func movesData(before, after *object.PodTemplate) bool {
	var added, retired bool
	for _, v := range after.Volumes {
		i := slices.IndexFunc(before.Volumes, func(former object.Volume) bool { return former.Name == v.Name })
		switch {
		case i < 0:
			added = added || v.Backup.Dumps()
		case before.Volumes[i].Backup.Dumps():
			retired = retired || !v.Backup.Dumps()
		}
	}
	return added && retired
}
