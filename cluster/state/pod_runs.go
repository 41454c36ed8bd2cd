package state

import (
	"iter"

	"github.com/berthdev/berth/cluster/object"
)

// PodRun is a part of a stateful set or a daemon set: either one place with whatever pods it has, or
// consecutive places that are all steady. A place is the number of a member, or a node.
//
// Steady places have one pod each. These pods are alike (see PodSet.Like), bound and ready, and neither
// failing nor leaving. In a daemon set, their nodes are ready and should have a pod. In a stateful set,
// the pods are named by their numbers, and no node of theirs is lost or has a no_execute taint.
type PodRun struct {
	// Len is the number of places.
	Len    int
	Steady bool
	// First and Last are the pods at the ends of the run. They are nil for a node without pods.
	First, Last *object.Pod
	// NewestReady is the pod of a steady run that became ready last.
	NewestReady *object.Pod
	// Node is the first node of a daemon set's run. Wanted means that the nodes should have a pod, and
	// NodeReady that they also take pods.
	Node              string
	Wanted, NodeReady bool

	subtree *podNode
	place   []podEntry
}

// Pods yields the pods of the run, ordered by place and name.
func (r PodRun) Pods() iter.Seq[*object.Pod] {
	return func(yield func(*object.Pod) bool) {
		r.subtree.scan(AnyPod, nil, yield)
		for _, e := range r.place {
			if e.pod != nil && !yield(e.pod) {
				return
			}
		}
	}
}

// Runs yields all places of a stateful set or a daemon set in order. It yields a steady run only if whole
// accepts it, and otherwise its parts. Steady places may also come one by one, so a caller must come to the
// same result either way.
func (s PodSet) Runs(whole func(PodRun) bool) iter.Seq[PodRun] {
	return func(yield func(PodRun) bool) { _ = s.root == nil || s.root.runs(s.order, whole, yield) }
}

func (n *podNode) runs(o podOrder, whole, yield func(PodRun) bool) bool {
	if n.isSteady(o) {
		r := runFrom(n.first)
		r.Len, r.Steady, r.subtree = int(n.places), true, n
		r.First, r.Last, r.NewestReady = n.firstPod, n.lastPod, n.newestReady
		if whole(r) {
			return yield(r)
		}
	}
	for _, c := range n.children {
		if !c.runs(o, whole, yield) {
			return false
		}
	}
	for rest := n.entries; len(rest) > 0; {
		r := runFrom(rest[0])
		r.place, rest = o.firstPlace(rest)
		for _, e := range r.place {
			if r.Last = e.pod; r.First == nil {
				r.First = e.pod
			}
		}
		if !yield(r) {
			return false
		}
	}
	return true
}

func runFrom(first podEntry) PodRun {
	return PodRun{Len: 1, Node: first.node, Wanted: first.flags&nodeWanted != 0, NodeReady: first.flags&nodeReady != 0}
}

func (s *podSummary) isSteady(o podOrder) bool {
	if s.mixed || s.single != s.places || s.flags&(PodUnready|PodUnbound|PodLeaving|PodFailing|podIrregular) != 0 {
		return false
	}
	if o == byOrdinal {
		return s.lastPod.Spec.Ordinal-s.firstPod.Spec.Ordinal+1 == int(s.places)
	}
	return s.count(nodeReady) == int(s.places)
}
