package state

import (
	"cmp"
	"container/heap"
	"iter"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// LeastWanted yields the staying pods of a replica set, in the order in which the set
// removes them: first those without a node, then those that are not ready, then those whose node
// does not answer, then the younger ones, then those that share a node with the most others of the set.
func (s PodSet) LeastWanted() iter.Seq[*object.Pod] {
	return func(yield func(*object.Pod) bool) {
		var open candidates
		push := func(n *podNode) {
			if n != nil && n.leastWanted.pod != nil {
				heap.Push(&open, &candidate{n.leastWanted, n})
			}
		}
		for push(s.root); len(open) > 0; {
			next := heap.Pop(&open).(*candidate)
			if next.subtree == nil {
				if !yield(next.pod) {
					return
				}
				continue
			}
			for _, c := range next.subtree.children {
				push(c)
			}
			for place, rest := []podEntry(nil), next.subtree.entries; len(rest) > 0; {
				place, rest = s.order.firstPlace(rest)
				rankPlace(place, func(r rankedPod) { heap.Push(&open, &candidate{rankedPod: r}) })
			}
		}
	}
}

// rankedPod is a pod with what decides its position in LeastWanted.
type rankedPod struct {
	pod   *object.Pod
	class int32 // 0 without a node, 1 if it is not ready, 2 if its node is unheard, 3 otherwise
	crowd int32 // its position among the ready ones on its node, oldest first
}

func (a rankedPod) compare(b rankedPod) int {
	if c := cmp.Or(cmp.Compare(a.class, b.class), cmp.Compare(b.pod.Created, a.pod.Created), cmp.Compare(b.crowd, a.crowd), cmp.Compare(b.pod.Spec.Ordinal, a.pod.Spec.Ordinal)); c != 0 {
		return c
	}
	return strings.Compare(a.pod.Name, b.pod.Name)
}

// rankPlace calls add for each staying pod of one node.
func rankPlace(entries []podEntry, add func(rankedPod)) {
	var ready int32
	for _, e := range entries {
		switch {
		case e.flags&PodStaying == 0:
		case e.flags&PodUnbound != 0:
			add(rankedPod{pod: e.pod})
		case e.flags&PodReady == 0:
			add(rankedPod{pod: e.pod, class: 1})
		case e.flags&podIrregular != 0:
			add(rankedPod{pod: e.pod, class: 2})
		default:
			ready++
			add(rankedPod{pod: e.pod, class: 3, crowd: ready})
		}
	}
}

// candidate is a pod, or a subtree with the rank of its least wanted pod.
type candidate struct {
	rankedPod
	subtree *podNode
}

// candidates is a heap with the least wanted one first.
type candidates []*candidate

func (h candidates) Len() int           { return len(h) }
func (h candidates) Less(i, j int) bool { return h[i].compare(h[j].rankedPod) < 0 }
func (h candidates) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *candidates) Push(x any)        { *h = append(*h, x.(*candidate)) }
func (h *candidates) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
