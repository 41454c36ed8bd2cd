package review

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfFoundCopies warns of new volumes that start empty although data of their name was found after a recovery. They
// do not adopt it, because another volume had the name at that time.
func (rv *reviewer) warnOfFoundCopies(v *state.Snapshot, p *object.Plan) {
	if v.History() == "" {
		return
	}
	declared := map[object.Ref]bool{}
	for x := range query.WrittenBy[*object.PersistentVolume](p) {
		declared[x.Ref()] = x.Spec.From.IsZero()
	}
	for set := range query.WrittenBy[*object.StatefulSet](p) {
		for _, own := range set.Spec.Pod.Volumes {
			for member := 0; own.Size > 0 && member < set.Replicas(); member++ {
				ref := object.NewOwnVolume(set.Ref(), member, "", &own).Ref()
				if _, planned := declared[ref]; !planned {
					declared[ref] = true
				}
			}
		}
	}
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		name, isCopy := x.CopyOf()
		ref := object.Ref{Kind: object.KindVolume, Namespace: x.Namespace, Name: name}
		if _, exists := v.Get(ref); isCopy && declared[ref] && !exists && rv.reads(x.Ref()) {
			rv.add(object.Diagnostic{Summary: "Volume starts empty beside found data",
				Detail: fmt.Sprintf("%s starts empty, but data of a volume with this name was found on %s. To start with that data, add an import block with to = %s and id = %q.", ref, x.Spec.Node, ref.Address(), x.Ref())})
		}
	}
}
