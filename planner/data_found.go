package planner

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfFoundCopies warns of new volumes that start empty although data of their name was found after a recovery. They
// do not adopt it, because another volume had the name at that time.
func (m *Planner) warnOfFoundCopies(p *object.Plan) {
	if m.State.History() == "" {
		return
	}
	declared := map[object.Ref]bool{}
	for x := range writtenBy[*object.PersistentVolume](p) {
		declared[x.Ref()] = x.Spec.From.IsZero()
	}
	for set := range writtenBy[*object.StatefulSet](p) {
		for _, own := range set.Spec.Pod.Volumes {
			for member := 0; own.Size > 0 && member < set.Replicas(); member++ {
				ref := object.NewOwnVolume(set.Ref(), member, "", &own).Ref()
				if _, planned := declared[ref]; !planned {
					declared[ref] = true
				}
			}
		}
	}
	for x := range state.All[*object.PersistentVolume](m.State, object.KindVolume) {
		name, isCopy := x.CopyOf()
		ref := object.Ref{Kind: object.KindVolume, Namespace: x.Namespace, Name: name}
		if _, exists := m.State.Get(ref); isCopy && declared[ref] && !exists && m.reads(x.Ref()) {
			p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Volume starts empty beside found data",
				Detail: fmt.Sprintf("%s starts empty, but data of a volume with this name was found on %s. To start with that data, add an import block with to = %s and id = %q.", ref, x.Spec.Node, ref.Address(), x.Ref())})
		}
	}
}
