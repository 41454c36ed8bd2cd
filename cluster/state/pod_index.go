package state

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// ownedPods is the index of one owner's pods. Like the nodes of its tree, it is changed in place only
// until it is published.
type ownedPods struct {
	root  *podNode
	order podOrder
	open  bool
	// ordinals has a bit for each pod of a replica set that is named by its ordinal.
	ordinals     []uint64
	ownsOrdinals bool                    // no snapshot shares them
	fits         func(*object.Node) bool // the node filter of a daemon set that exists
}

type ownerEntry struct {
	owner object.Ref
	pods  *ownedPods
}

func newOwners() tree[ownerEntry] {
	less := func(a, b ownerEntry) bool {
		if a.owner.Name != b.owner.Name {
			return a.owner.Name < b.owner.Name
		}
		return a.owner.Compare(b.owner) < 0
	}
	// Every write of a pod copies a path of this tree, so its nodes are small.
	return newTree(6, less)
}

// editPods returns the index of an owner's pods for a change.
func (s *Store) editPods(owner object.Ref) *ownedPods {
	e, _ := s.live.idx.pods.Get(ownerEntry{owner: owner})
	if e.pods != nil && e.pods.open {
		return e.pods
	}
	x := &ownedPods{order: podOrderOf(owner.Kind), open: true}
	if e.pods != nil {
		x.root, x.ordinals, x.fits = e.pods.root, e.pods.ordinals, e.pods.fits
	}
	e = ownerEntry{owner, x}
	s.live.idx.pods.Set(e)
	s.dirty.pods = append(s.dirty.pods, e)
	return x
}

// closePods summarizes the indexes that have changed, once for all changes of a batch.
func (s *Store) closePods() {
	for _, e := range s.dirty.pods {
		e.pods.open = false
		e.pods.root.close(e.pods.order)
		if e.pods.root == nil && e.pods.fits == nil {
			s.live.idx.pods.Delete(e)
		}
	}
}

// entryOf returns the entry of a pod without its flags, which is enough to find it.
func entryOf(p *object.Pod) podEntry {
	if p.Owner.Kind.PerNode() {
		return podEntry{pod: p, node: p.Home()}
	}
	return podEntry{pod: p, node: p.Spec.Node}
}

// indexPod updates the index of a pod's owner. Either version of the pod may be nil.
func (s *Store) indexPod(before, after *object.Pod) {
	var from, to object.Ref
	if before != nil {
		from = ownerOf(before)
	}
	if after != nil {
		to = ownerOf(after)
	}
	renumbered := from != to || !from.IsZero() && before.Spec.Ordinal != after.Spec.Ordinal
	if !from.IsZero() && (renumbered || podOrderOf(from.Kind).compare(entryOf(before), entryOf(after)) != 0) {
		x := s.editPods(from)
		x.root = x.root.remove(x.order, entryOf(before))
		if renumbered {
			x.flipOrdinal(before)
		}
	}
	if !to.IsZero() {
		x, e := s.editPods(to), entryOf(after)
		e.flags = s.live.flagsOf(after)
		x.root = x.root.put(x.order, e)
		if renumbered {
			x.flipOrdinal(after)
		}
	}
}

// maxIndexedOrdinal bounds the size of ownedPods.ordinals.
const maxIndexedOrdinal = 1 << 20

// flipOrdinal records that a pod has taken or released its ordinal.
func (x *ownedPods) flipOrdinal(p *object.Pod) {
	n := p.Spec.Ordinal
	if p.Owner.Kind != object.KindReplicaSet || p.Namespace != p.Owner.Namespace || n < 0 || n >= maxIndexedOrdinal || !isNamedByOrdinal(p) {
		return
	}
	if !x.ownsOrdinals {
		x.ordinals, x.ownsOrdinals = slices.Clone(x.ordinals), true
	}
	for len(x.ordinals) <= n/64 {
		x.ordinals = append(x.ordinals, 0)
	}
	x.ordinals[n/64] ^= 1 << (n % 64)
}

// indexNode updates the entries that depend on a node: those of its pods, and its own in each daemon set.
// Either version of the node may be nil.
func (s *Store) indexNode(name string, before, after *object.Node) {
	if factsOf(before) != factsOf(after) {
		for p := range s.live.PodsOn(name) {
			s.indexPod(p, p)
		}
	}
	for set := range s.live.List(object.KindDaemonSet) {
		fits := s.live.PodSet(set.Ref()).fits
		s.indexDaemonNode(set.Ref(), name, daemonFlags(before, fits), daemonFlags(after, fits))
	}
}

// indexDaemonSet updates the nodes that should have a pod of a daemon set. Either version of the set may
// be nil.
func (s *Store) indexDaemonSet(r object.Ref, before, after object.Object) {
	if wroteStatus(before, after) {
		return
	}
	x := s.editPods(r)
	fitted := x.fits
	x.fits = nil
	if set, ok := after.(*object.DaemonSet); ok {
		x.fits = set.NodeFilter()
	}
	for n := range All[*object.Node](s.live, object.KindNode) {
		s.indexDaemonNode(r, n.Name, daemonFlags(n, fitted), daemonFlags(n, x.fits))
	}
}

func (s *Store) indexDaemonNode(set object.Ref, node string, was, is PodFlags) {
	if was == is {
		return
	}
	if x := s.editPods(set); is == 0 {
		x.root = x.root.remove(x.order, podEntry{node: node})
	} else {
		x.root = x.root.put(x.order, podEntry{node: node, flags: is})
	}
}
