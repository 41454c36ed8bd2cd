package object

import (
	"iter"
	"maps"
	"slices"
)

// Renamed is an object under another name. An instance can get another resource type, too; its pods
// keep their label.
func Renamed(o Object, r Ref) Object {
	c := o.Clone()
	m := c.Head()
	m.Namespace, m.Name = r.Namespace, r.Name
	if in, ok := c.(*Instance); ok {
		m.Kind = r.Kind
		in.KeepPodLabel(o.(*Instance))
	}
	return c
}

// Moved reports whether the change gives an object another name; what it owns
// stays and is owned by the new one.
func (c *PlannedChange) Moved() bool { return !c.From.IsZero() }

// FormerNames follows objects through the moves of consecutive revisions. The zero value has no moves.
type FormerNames struct {
	// first has the first name by the current one. It is zero for a name that was given up: an object
	// that has it now is a new one.
	first map[Ref]Ref
}

// Add adds the moves that the next revision has carried out. They take effect together, so two objects
// may exchange their names.
func (f *FormerNames) Add(rev *Revision) {
	var opened map[Ref]bool
	var left []Ref
	arrived := map[Ref]Ref{}
	for i := range rev.Spec.Changes {
		c := &rev.Spec.Changes[i]
		if c.From.IsZero() {
			continue
		}
		if opened == nil {
			opened = make(map[Ref]bool, len(rev.Status.Opened))
			for _, r := range rev.Status.Opened {
				opened[r] = true
			}
		}
		if opened[c.Ref] || rev.Status.Phase == RevisionHealthy {
			arrived[c.Ref], left = f.Of(c.From), append(left, c.From)
		}
	}
	if f.first == nil {
		f.first = map[Ref]Ref{}
	}
	for _, r := range left {
		f.first[r] = Ref{}
	}
	maps.Copy(f.first, arrived)
}

// Of returns the name that an object had before the first revision. It is zero if the object has taken
// a name that another one gave up.
func (f *FormerNames) Of(now Ref) Ref {
	if first, ok := f.first[now]; ok {
		return first
	}
	return now
}

// All yields the current and the first name of each object that has another name now, ordered by the
// current one.
func (f *FormerNames) All() iter.Seq2[Ref, Ref] {
	return func(yield func(Ref, Ref) bool) {
		for _, now := range slices.SortedFunc(maps.Keys(f.first), Ref.Compare) {
			if first := f.first[now]; !first.IsZero() && first != now && !yield(now, first) {
				return
			}
		}
	}
}
