package volume

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// WrittenByPrimary reports whether the primary of a stateful set writes a volume.
func WrittenByPrimary(v *state.Snapshot, x *object.PersistentVolume) bool {
	return slices.ContainsFunc(Writers(v, x), (*object.Pod).IsPrimary)
}

// awaitedReplica returns a replica whose move has to end before this one stops its primary, or nil. Otherwise that
// replica could take the role, and cause a second switchover.
func (m *mover) awaitedReplica() *object.Pod {
	if !slices.ContainsFunc(m.pods, (*object.Pod).IsPrimary) {
		return nil
	}
	for x := range m.State.MovingVolumes() {
		if movesPrimary(m.State, x) {
			continue // two moves that each stop a primary must not wait for each other
		}
		for replica := range m.State.PodsMounting(x.Ref()) {
			if slices.ContainsFunc(m.pods, func(p *object.Pod) bool { return p.IsPrimary() && p.Owner == replica.Owner }) {
				return replica
			}
		}
	}
	return nil
}

// movesPrimary reports whether the move of a volume stops a primary.
func movesPrimary(v *state.Snapshot, x *object.PersistentVolume) bool {
	for _, name := range x.Spec.Move.With {
		if object.PrimaryAmong(v.PodsMounting(object.Ref{Kind: object.KindVolume, Namespace: x.Namespace, Name: name})) != nil {
			return true
		}
	}
	return false
}
