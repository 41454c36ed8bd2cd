package scheduler

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// announcedTaints are the no_execute taints that stacks of a sequence add when their turn comes, by node. New pods
// avoid these nodes, because they would be evicted by the same plan. Within one stack, nodes change first.
type announcedTaints map[string][]object.Taint

func announcedIn(running []*object.Revision) announcedTaints {
	out := announcedTaints{}
	for _, rev := range running {
		if rev.Status.Wave > 0 || !rev.RollsInSequence() {
			continue
		}
		for i := range rev.Spec.Changes {
			if n, ok := rev.Spec.Changes[i].After.Object.(*object.Node); ok {
				for _, t := range n.Spec.Taints {
					if t.Effect == "no_execute" {
						out[n.Name] = append(out[n.Name], t)
					}
				}
			}
		}
	}
	return out
}

func (a announcedTaints) equal(b announcedTaints) bool { return maps.EqualFunc(a, b, slices.Equal) }
