package volume

import (
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// carryingKeys returns the volumes of a stack that wait for it to become healthy.
func carryingKeys(v *state.Snapshot, e state.Event) (keys []object.Ref) {
	if s, ok := e.After.(*object.Stack); !ok || s.Status.Healthy != s.Spec.Revision {
		return nil
	}
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		if !x.Spec.From.IsZero() && x.Spec.Stack == e.Ref.Name {
			keys = append(keys, x.Ref())
		}
	}
	return keys
}

// finishCarry deletes the volume whose data this one has taken over, once no revert can need it.
func (s *reconciler) finishCarry() {
	stack, ok := state.Find[*object.Stack](s.State, object.Ref{Kind: object.KindStack, Name: s.spec.Stack})
	if s.spec.From.IsZero() || !s.spec.Destroyed.IsZero() || !ok || stack.Status.Healthy != stack.Spec.Revision {
		return
	}
	old, ok := state.Find[*object.PersistentVolume](s.State, s.spec.From)
	if ok && old.Spec.Source.ID == s.spec.Source.ID {
		if owner, _ := s.State.Get(old.Spec.Of); old.Stack != "" || Own(owner, old.Spec.As) != nil {
			return // a later revision has gone back to it
		}
		for p := range s.State.PodsMounting(old.Ref()) {
			if !p.Over() {
				s.WakeIn(reconcile.RetryDelay)
				return
			}
		}
		s.Expect(stack)
		s.Changes.Delete(old)
	}
	s.SetReason("%s has the data of %s", s.x.Name, s.spec.From)
	s.spec.From = object.Ref{}
}

// NeedsOutdated reports whether a pod of an older template would get a new volume whose label the set
// no longer has. Its successor would not find that data, so the pod has to start with the set's own template.
func NeedsOutdated(set object.Object, old *object.PodTemplate, has func(as string) bool) bool {
	return slices.ContainsFunc(old.Volumes, func(v object.Volume) bool { return v.Size != 0 && Own(set, v.Name) == nil && !has(v.Name) })
}

// hasTwin reports whether another volume has the data of a destroyed one, so that only its object may be deleted. Of
// two destroyed volumes, the first to be renamed keeps the data.
func hasTwin(v *state.Snapshot, x *object.PersistentVolume) bool {
	for y := range v.VolumesWithData(x.Spec.Source.ID) {
		if y.Ref() != x.Ref() && (!y.Destroyed() || x.Spec.Was == "" && y.Spec.Was != "") {
			return true
		}
	}
	return false
}

// Own returns the volume with a label that each pod of a set gets, or nil. The set may be nil.
func Own(set object.Object, label string) *object.Volume {
	t := object.TemplateOf(set)
	for i := 0; t != nil && i < len(t.Volumes); i++ {
		if v := &t.Volumes[i]; v.Name == label && v.Size != 0 {
			return v
		}
	}
	return nil
}
