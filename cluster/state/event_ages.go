package state

import (
	"cmp"
	"iter"
	"sort"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// newEventAges returns an index of events by namespace, the time of their last occurrence, and name.
func newEventAges() tree[*object.Event] {
	less := func(a, b *object.Event) bool {
		return cmp.Or(strings.Compare(a.Namespace, b.Namespace), a.Spec.Last.Compare(b.Spec.Last), strings.Compare(a.Name, b.Name)) < 0
	}
	return newTree(defaultDegree, less)
}

func (s *Store) indexEvent(before, after object.Object) {
	s.dirty.events = true
	if e, ok := before.(*object.Event); ok {
		s.live.idx.events.Delete(e)
	}
	if e, ok := after.(*object.Event); ok {
		s.live.idx.events.Set(e)
	}
}

// EventsByAge returns the number of a namespace's events, and yields them beginning with the one whose last
// occurrence is the oldest. Events of the same age are ordered by name.
func (v *Snapshot) EventsByAge(namespace string) (int, iter.Seq[*object.Event]) {
	at := func(i int) *object.Event {
		e, _ := v.idx.events.GetAt(i)
		return e
	}
	first := sort.Search(v.idx.events.Len(), func(i int) bool { return at(i).Namespace >= namespace })
	end := sort.Search(v.idx.events.Len(), func(i int) bool { return at(i).Namespace > namespace })
	return end - first, func(yield func(*object.Event) bool) {
		for i := first; i < end && yield(at(i)); i++ {
		}
	}
}
