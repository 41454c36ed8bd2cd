package revision

import (
	"cmp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
)

// waveMoves has the moves that one call of writeWave carries out. They take effect together: a revert
// may give an object a name that another object gives up, or loses, in the same changeset.
type waveMoves struct {
	a       *reconciler
	changes []*object.RevisionChange
	byRef   map[object.Ref]*object.RevisionChange // the same changes; nil until they are needed
	freed   map[object.Ref]bool                   // names whose current objects move away or make room for one that moves
	done    []move
}

// move is the old and the new name of an object.
type move struct{ from, to object.Ref }

// changeOf returns the change that the wave has for an object, nil if it has none.
func (m *waveMoves) changeOf(r object.Ref) *object.RevisionChange {
	if m.byRef == nil {
		m.byRef = make(map[object.Ref]*object.RevisionChange, len(m.changes))
		for _, c := range m.changes {
			m.byRef[c.Ref] = c
		}
	}
	return m.byRef[r]
}

// beginMoves prepares the moves of a wave. It returns an error if an object was created under a new
// name after the plan was made.
func (a *reconciler) beginMoves(changes []*object.RevisionChange) (*waveMoves, *object.Error) {
	m := &waveMoves{a: a, changes: changes}
	if !slices.ContainsFunc(changes, func(c *object.RevisionChange) bool { return !c.From.IsZero() }) {
		return m, nil
	}
	m.freed = map[object.Ref]bool{}
	opened := openedOf(a.status.Opened, changes)
	for _, c := range changes {
		if opened(c.Ref) || c.From.IsZero() {
			continue
		}
		was, taken := a.get(c.From), a.get(c.Ref)
		switch {
		case was != nil && !a.mayMove(was):
		case a.rev.Spec.Cause == object.CauseRevert:
			m.freed[c.From] = true
			m.freed[c.Ref] = taken == nil || a.mayMove(taken)
		case was != nil && taken != nil:
			return nil, object.Errorf(object.CodeConflict, c.Ref, "was created after the plan, so %s cannot get its name; plan again", c.From)
		}
	}
	return m, nil
}

// mayMove reports whether the revision may take the name of an object. A revert may also take it from
// an object that the failed revision has released.
func (a *reconciler) mayMove(o object.Object) bool {
	m, c := o.Head(), a.change(o.Ref())
	return m.Owner.IsZero() && (m.Stack == a.rev.Spec.Stack || c != nil && c.Leaves != "" && m.Stack == c.Leaves || m.Stack == "" && a.rev.Spec.Cause == object.CauseRevert)
}

// objectOf returns the current object that a change applies to. There is none if the object with that
// name gives it up in this wave.
func (m *waveMoves) objectOf(c *object.RevisionChange) (object.Object, bool) {
	if m.freed[c.Ref] {
		return nil, false
	}
	return m.a.State.Get(c.Ref)
}

// finish completes the moves after all changes of the wave have been written, from the position
// mark of the changeset on. It deletes the objects under their old names, and hands over everything
// that they own. The sets of a deployment and the pods of a set keep their names, so the containers on
// the nodes are not affected.
func (m *waveMoves) finish(mark int) {
	a := m.a
	if len(m.done) == 0 {
		return
	}
	moved := make(map[object.Ref]bool, len(m.done))
	for _, x := range m.done {
		moved[x.from] = true
	}
	var deletes object.Changeset
	e := newAmender(&a.Changes)
	for _, x := range m.done {
		if was := a.get(x.from); was != nil {
			deletes.Delete(was)
		}
		if !moved[x.to] {
			if taken := a.get(x.to); taken != nil {
				deletes.Delete(taken)
			}
			a.disown(e, x)
		}
		a.handOver(e, x)
	}
	a.Changes.Changes = slices.Insert(a.Changes.Changes, mark, deletes.Changes...) // before the names are used again
}

// handOver gives the parts, sets, pods and volumes of an object to its new name. Its controller creates
// everything else again under the new name.
func (a *reconciler) handOver(e amender, m move) {
	for o := range a.State.Owned(m.from) {
		if o.Head().Instance == m.from && a.moves.changeOf(o.Ref()) == nil { // a part's own change names its instance
			amend(e, o, func(next object.Object) { next.Head().Instance = m.to })
		}
		if k := o.Ref().Kind; k == object.KindEndpoints || k == object.KindPolicyRules { // nodes must never lack them
			same := o.Clone()
			same.Head().Name, same.Head().Owner = m.to.Name+strings.TrimPrefix(o.Head().Name, m.from.Name), m.to
			if !a.Exists(same.Ref()) {
				a.Changes.Create(same)
			}
		}
		if o.Head().Owner == m.from && o.Ref().Kind.HasPods() && a.get(m.from) != nil {
			amend(e, o, func(next object.Object) { next.Head().Owner = m.to })
		}
	}
	for job := range a.State.OneOffJobs(m.from) {
		if oneOff := *job.Spec.OneOff; oneOff.Workload == m.from {
			oneOff.Workload = m.to
			amend(e, job, func(next *object.Job) { next.Spec.OneOff = &oneOff })
		}
	}
	stack := cmp.Or(a.moves.changeOf(m.to).After.Head().Stack, a.rev.Spec.Stack)
	if was := a.get(m.from); was != nil && was.Head().Stack != stack { // it also changes its stack, or was released
		for _, o := range a.ownedOutside(m.from, stack) {
			amend(e, o, func(next object.Object) { next.Head().Stack = stack })
		}
		for x := range a.State.VolumesOf(m.from) {
			amend(e, x, func(next *object.PersistentVolume) { next.Spec.Stack = stack })
		}
	}
	for x := range a.State.VolumesOf(m.from) {
		if x.Spec.Stack == a.rev.Spec.Stack || a.get(m.from) != nil {
			amend(e, x, func(next *object.PersistentVolume) { next.Spec.Of = m.to })
		}
	}
}

// disown separates what an earlier object has left from the object that gets its name. Its pods end,
// and its volumes are kept without an owner, except those that the object has no data of its own for.
func (a *reconciler) disown(e amender, m move) {
	name := m.to
	for o := range a.State.Owned(name) {
		switch x := o.(type) {
		case *object.Pod:
			if x.Owner == name {
				a.StopPod(x, "another "+name.Address()+" has its name now", spare.Removal)
			}
		case *object.ReplicaSet:
			if x.Owner == name { // without its annotations it is no version that the deployment could want
				amend(e, x, func(next *object.ReplicaSet) { next.Spec.Replicas, next.Spec.OutOf, next.Annotations = 0, nil, nil })
			}
		}
	}
	brings := map[volumePlace]bool{} // where the object has data
	for x := range a.State.VolumesOf(m.from) {
		brings[placeOf(x)] = true
	}
	for x := range a.State.VolumesOf(name) {
		brings[placeOf(x)] = brings[placeOf(x)] || a.isPreparedFor(x, m)
	}
	for x := range a.State.VolumesOf(name) {
		if a.isPreparedFor(x, m) {
			continue
		}
		if x.Spec.Former == m.from && !a.isReplacedAtFormer(x) { // it was adopted from the set that moves here
			amend(e, x, func(next *object.PersistentVolume) { next.Spec.Former = object.Ref{} })
			continue
		}
		if x.Kept(a.rev.Spec.Stack) && !brings[placeOf(x)] {
			continue
		}
		amend(e, x, func(next *object.PersistentVolume) {
			next.Spec.Of, next.Spec.Member, next.Spec.As = object.Ref{}, 0, ""
		})
	}
}

// volumePlace identifies one volume of one pod within a stateful set or a daemon set.
type volumePlace struct {
	label, node string
	member      int
}

func placeOf(x *object.PersistentVolume) volumePlace {
	if x.Spec.Of.Kind.PerNode() {
		return volumePlace{label: x.Spec.As, node: x.Spec.Node}
	}
	return volumePlace{label: x.Spec.As, member: x.Spec.Member}
}

// isPreparedFor reports whether an earlier wave has given a volume its data for the set that gets a name now.
func (a *reconciler) isPreparedFor(x *object.PersistentVolume, m move) bool {
	if old, ok := a.get(x.Spec.From).(*object.PersistentVolume); ok && old.Spec.Of == m.from {
		return !x.Destroyed()
	}
	return x.Created > a.rev.Created && !x.Destroyed()
}
