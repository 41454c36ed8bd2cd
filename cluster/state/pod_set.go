package state

import (
	"iter"
	"math/bits"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// PodSet answers questions about the pods of one owner. The cost of an answer depends on the number of
// pods that it contains, and only logarithmically on the number of the others.
//
// The order of a set is that of the pods' numbers for a stateful set or a job, and that of the nodes' names for
// all other owners.
type PodSet struct{ *ownedPods }

var noPods ownedPods

// PodSet returns the pods of an owner, which need not exist.
func (v *Snapshot) PodSet(owner object.Ref) PodSet {
	if e, ok := v.idx.pods.Get(ownerEntry{owner: owner}); ok {
		return PodSet{e.pods}
	}
	return PodSet{&noPods}
}

// Count returns the sum of the numbers of pods with each of the flags.
func (s PodSet) Count(flags PodFlags) (n int) {
	for f := flags; f != 0 && s.root != nil; f &= f - 1 {
		n += s.root.count(f)
	}
	return n
}

// Places returns how many different numbers the members of a stateful set have.
func (s PodSet) Places() int {
	if s.root == nil {
		return 0
	}
	return int(s.root.places)
}

// With yields the pods that have any of the flags, in the order of the set.
func (s PodSet) With(flags PodFlags) iter.Seq[*object.Pod] { return s.Like(flags, nil) }

// Like is With for the pods that match. Pods with the same version, template and Spec.Reads are alike, and
// one of them may be asked for all, so match must depend on nothing else. A nil function matches all.
func (s PodSet) Like(flags PodFlags, match func(*object.Pod) bool) iter.Seq[*object.Pod] {
	return func(yield func(*object.Pod) bool) { s.root.scan(flags, match, yield) }
}

func (n *podNode) scan(flags PodFlags, match, yield func(*object.Pod) bool) bool {
	if n == nil || n.flags&flags == 0 {
		return true
	}
	if match != nil && !n.mixed {
		if !match(n.firstPod) {
			return true
		}
		match = nil
	}
	for _, c := range n.children {
		if !c.scan(flags, match, yield) {
			return false
		}
	}
	for _, e := range n.entries {
		if e.flags&flags != 0 && (match == nil || match(e.pod)) && !yield(e.pod) {
			return false
		}
	}
	return true
}

// ByName returns the pods that have any of the flags, ordered by name.
func (s PodSet) ByName(flags PodFlags) []*object.Pod {
	if s.root == nil || s.root.flags&flags == 0 {
		return nil
	}
	return slices.SortedFunc(s.With(flags), func(a, b *object.Pod) int { return strings.Compare(a.Name, b.Name) })
}

// Backward yields all pods, in the reverse order of the set.
func (s PodSet) Backward() iter.Seq[*object.Pod] {
	return func(yield func(*object.Pod) bool) { _ = s.root == nil || s.root.backward(yield) }
}

func (n *podNode) backward(yield func(*object.Pod) bool) bool {
	for _, c := range slices.Backward(n.children) {
		if !c.backward(yield) {
			return false
		}
	}
	for _, e := range slices.Backward(n.entries) {
		if e.pod != nil && !yield(e.pod) {
			return false
		}
	}
	return true
}

// Member returns the pod of a stateful set with a number, or nil. Of several it returns the last by name.
func (s PodSet) Member(number int) *object.Pod {
	n := s.root
	if n == nil || s.order != byOrdinal {
		return nil
	}
	for n.children != nil {
		i := len(n.children) - 1
		for i > 0 && n.children[i].firstPod.Spec.Ordinal > number {
			i--
		}
		n = n.children[i]
	}
	for _, e := range slices.Backward(n.entries) {
		if e.pod.Spec.Ordinal == number {
			return e.pod
		}
	}
	return nil
}

// FreeOrdinal returns the lowest ordinal, starting at from, whose name SET-ORDINAL is not known to be
// taken by a pod of a replica set. from must not be negative.
func (s PodSet) FreeOrdinal(from int) int {
	for from/64 < len(s.ordinals) {
		if free := ^s.ordinals[from/64] >> (from % 64); free != 0 {
			return from + bits.TrailingZeros64(free)
		}
		from += 64 - from%64
	}
	return from
}
