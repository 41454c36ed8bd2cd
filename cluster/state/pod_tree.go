package state

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// The pods of each owner are in a persistent B-tree whose nodes summarize everything below them. A query
// uses the summaries to count or skip whole subtrees, and a write copies and summarizes one path. The
// trees of package btree cannot do this, because they do not expose their nodes.

// podFanout is the number of entries or children above which a node is split.
const podFanout = 16

// podEntry is a pod or, if pod is nil, a node that should have a pod of a daemon set.
type podEntry struct {
	pod   *object.Pod
	node  string // where the pod is bound; for a daemon set, the node that it was created for
	flags PodFlags
}

// podOrder is the order of a tree, which depends on the kind of the owner. Entries are grouped by their
// place: the number of a stateful set's member or a job's pod, and otherwise the node. A pod without either
// has a place to itself. The entries of one place are always in one leaf.
type podOrder uint8

const (
	byNodeAndAge podOrder = iota
	byNodeAndName
	byOrdinal
)

func podOrderOf(owner object.Kind) podOrder {
	switch {
	case owner == object.KindStatefulSet, owner == object.KindJob: // any number of a job's ended pods can share a node
		return byOrdinal
	case owner.PerNode():
		return byNodeAndName
	}
	return byNodeAndAge
}

func (o podOrder) comparePlaces(a, b podEntry) int {
	switch {
	case o == byOrdinal:
		return cmp.Compare(a.pod.Spec.Ordinal, b.pod.Spec.Ordinal)
	case a.node == "" && b.node == "":
		return strings.Compare(a.pod.Name, b.pod.Name)
	}
	return strings.Compare(a.node, b.node)
}

func (o podOrder) compare(a, b podEntry) int {
	if c := o.comparePlaces(a, b); c != 0 || a.pod == b.pod {
		return c
	}
	switch {
	case a.pod == nil:
		return -1
	case b.pod == nil:
		return 1
	case o == byNodeAndAge:
		if c := cmp.Or(cmp.Compare(a.pod.Created, b.pod.Created), cmp.Compare(a.pod.Spec.Ordinal, b.pod.Spec.Ordinal)); c != 0 {
			return c
		}
	}
	return strings.Compare(a.pod.Name, b.pod.Name)
}

// firstPlace splits the entries of the first place from the others.
func (o podOrder) firstPlace(entries []podEntry) (place, rest []podEntry) {
	n := 1
	for n < len(entries) && o.comparePlaces(entries[0], entries[n]) == 0 {
		n++
	}
	return entries[:n], entries[n:]
}

// podNode is a node of a tree: a leaf with entries, or an inner node with children. It is never empty.
type podNode struct {
	entries  []podEntry
	children []*podNode
	first    podEntry
	// open means that no snapshot has the node yet: it may be changed in place, and has no summary.
	open bool
	podSummary
}

// editable returns the node if it is open, and otherwise an open copy.
func (n *podNode) editable() *podNode {
	if n.open {
		return n
	}
	return &podNode{entries: slices.Clone(n.entries), children: slices.Clone(n.children), open: true}
}

// withFirst updates the first entry after a change. It returns nil if the node has become empty.
func (n *podNode) withFirst() *podNode {
	switch {
	case len(n.children) > 0:
		n.first = n.children[0].first
	case len(n.entries) > 0:
		n.first = n.entries[0]
	default:
		return nil
	}
	return n
}

// childFor returns the position of the child to which the place of an entry belongs.
func (n *podNode) childFor(o podOrder, e podEntry) int {
	return sort.Search(len(n.children)-1, func(i int) bool { return o.comparePlaces(n.children[i+1].first, e) > 0 })
}

// put adds an entry to the tree with this root, which may be nil, or replaces an equal one. It returns
// the new root.
func (n *podNode) put(o podOrder, e podEntry) *podNode {
	if n == nil {
		return &podNode{entries: []podEntry{e}, first: e, open: true}
	}
	left, right := n.insert(o, e)
	if right == nil {
		return left
	}
	return &podNode{children: []*podNode{left, right}, first: left.first, open: true}
}

// insert returns the node with an entry, and its new sibling if it had to be split.
func (n *podNode) insert(o podOrder, e podEntry) (left, right *podNode) {
	n = n.editable()
	if n.children == nil {
		i, found := slices.BinarySearchFunc(n.entries, e, o.compare)
		if found {
			n.entries[i] = e
			return n.withFirst(), nil
		}
		n.entries = slices.Insert(n.entries, i, e)
		return n.withFirst(), n.splitLeaf(o)
	}
	i := n.childFor(o, e)
	if n.children[i], right = n.children[i].insert(o, e); right != nil {
		n.children = slices.Insert(n.children, i+1, right)
	}
	if len(n.children) <= podFanout {
		return n.withFirst(), nil
	}
	half := len(n.children) / 2
	right = &podNode{children: slices.Clone(n.children[half:]), open: true}
	n.children = slices.Clone(n.children[:half])
	return n.withFirst(), right.withFirst()
}

// splitLeaf moves the later places of a leaf that is too large to a new leaf. It returns nil if it moves
// none.
func (n *podNode) splitLeaf(o podOrder) *podNode {
	if len(n.entries) <= podFanout {
		return nil
	}
	middle := n.entries[len(n.entries)/2]
	cut, _ := slices.BinarySearchFunc(n.entries, middle, o.comparePlaces)
	if cut == 0 {
		place, _ := o.firstPlace(n.entries)
		cut = len(place)
	}
	right := &podNode{entries: slices.Clone(n.entries[cut:]), open: true}
	if cut < len(n.entries) {
		n.entries = slices.Clone(n.entries[:cut])
	}
	return right.withFirst()
}

// remove returns the node without an entry, or nil if nothing is left. Small nodes are not merged: a tree
// is never deeper than it was at its largest.
func (n *podNode) remove(o podOrder, e podEntry) *podNode {
	if n == nil {
		return nil
	}
	n = n.editable()
	if n.children == nil {
		if i, found := slices.BinarySearchFunc(n.entries, e, o.compare); found {
			n.entries = slices.Delete(n.entries, i, i+1)
		}
		return n.withFirst()
	}
	i := n.childFor(o, e)
	if n.children[i] = n.children[i].remove(o, e); n.children[i] == nil {
		n.children = slices.Delete(n.children, i, i+1)
	}
	if len(n.children) == 1 {
		return n.children[0]
	}
	return n.withFirst()
}

// podSummary describes the entries below a node.
type podSummary struct {
	counts [podFlagCount]int32 // of the entries with each flag
	flags  PodFlags            // that any entry has
	mixed  bool                // the pods are not all alike
	places int32
	single int32 // places with exactly one pod

	firstPod, lastPod        *object.Pod
	oldestReady, newestReady *object.Pod // by the time at which they became ready
	leastWanted              rankedPod
}

// close summarizes the open nodes of a tree, which must not be changed afterwards.
func (n *podNode) close(o podOrder) {
	if n == nil || !n.open {
		return
	}
	n.open = false
	for _, c := range n.children {
		c.close(o)
		n.addChild(&c.podSummary)
	}
	for place, rest := []podEntry(nil), n.entries; len(rest) > 0; {
		place, rest = o.firstPlace(rest)
		n.addPlace(place)
		if o == byNodeAndAge {
			rankPlace(place, n.addRanked)
		}
	}
}

func (s *podSummary) addChild(c *podSummary) {
	for i, n := range c.counts {
		s.counts[i] += n
	}
	s.flags, s.mixed = s.flags|c.flags, s.mixed || c.mixed
	s.places, s.single = s.places+c.places, s.single+c.single
	if c.firstPod != nil {
		s.addPods(c.firstPod, c.lastPod)
	}
	if c.oldestReady != nil {
		s.addReady(c.oldestReady, c.newestReady)
	}
	if c.leastWanted.pod != nil {
		s.addRanked(c.leastWanted)
	}
}

func (s *podSummary) addPlace(entries []podEntry) {
	pods := 0
	for _, e := range entries {
		s.flags |= e.flags
		for f := e.flags; f != 0; f &= f - 1 {
			s.counts[f.position()]++
		}
		if e.pod != nil {
			pods++
			s.addPods(e.pod, e.pod)
		}
		if e.flags&PodReady != 0 {
			s.addReady(e.pod, e.pod)
		}
	}
	if s.places++; pods == 1 {
		s.single++
	}
}

func (s *podSummary) addPods(first, last *object.Pod) {
	if s.firstPod == nil {
		s.firstPod = first
	} else if !s.mixed {
		s.mixed = !alike(s.firstPod, first)
	}
	s.lastPod = last
}

func (s *podSummary) addReady(oldest, newest *object.Pod) {
	if s.oldestReady == nil || oldest.Status.ReadySince.Before(s.oldestReady.Status.ReadySince) {
		s.oldestReady = oldest
	}
	if s.newestReady == nil || newest.Status.ReadySince.After(s.newestReady.Status.ReadySince) {
		s.newestReady = newest
	}
}

func (s *podSummary) addRanked(r rankedPod) {
	if s.leastWanted.pod == nil || r.compare(s.leastWanted) < 0 {
		s.leastWanted = r
	}
}

func (s *podSummary) count(f PodFlags) int { return int(s.counts[f.position()]) }

// alike reports whether two pods have the same version and template, and read the same contents.
func alike(a, b *object.Pod) bool {
	return a.Spec.Template == b.Spec.Template && a.Spec.Pod == b.Spec.Pod &&
		a.Annotations[object.AnnotationVersion] == b.Annotations[object.AnnotationVersion] &&
		len(a.Spec.Reads) == len(b.Spec.Reads) && (len(a.Spec.Reads) == 0 || maps.Equal(a.Spec.Reads, b.Spec.Reads))
}
