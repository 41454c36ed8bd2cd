package state

import (
	"iter"

	"github.com/berthdev/berth/cluster/object"
)

// indexes are the derived tables that Apply maintains, so that nothing has to scan a hundred
// thousand pods. Each is a persistent tree, copied like the tables.
type indexes struct {
	byOwner tree[link] // owner -> owned
	byNode  tree[link] // node -> bound pods
	pending tree[link] // pods that wait for a node
	ending  tree[link] // node -> bound pods that were requested to stop and have not ended
	usage   tree[nodeUsage]
	byMark  tree[link]          // labels, templates, selectors and what is read -> pods, services and readers; see marks.go
	pods    tree[ownerEntry]    // owner -> its pods with their counts; see PodSet
	events  tree[*object.Event] // see EventsByAge
}

// Usage is the sum of the requests of the pods bound to a node. Pods that have ended request
// nothing.
type Usage struct {
	CPU    object.CPU
	Memory object.Bytes
	Pods   int
}

type nodeUsage struct {
	node string
	Usage
	tenancy *Tenancy // replaced in every change
}

func newLinks() tree[link] {
	return newTree(6, link.less) // links are large, and each write copies a path of nodes
}

func newIndexes() indexes {
	return indexes{
		byOwner: newLinks(), byNode: newLinks(), pending: newLinks(), ending: newLinks(), byMark: newLinks(), pods: newOwners(), events: newEventAges(),
		usage: newTree(defaultDegree, func(a, b nodeUsage) bool { return a.node < b.node }),
	}
}

func (x indexes) copy() indexes {
	return indexes{
		byOwner: x.byOwner.Copy(), byNode: x.byNode.Copy(), pending: x.pending.Copy(), ending: x.ending.Copy(), usage: x.usage.Copy(), byMark: x.byMark.Copy(),
		pods: x.pods.Copy(), events: x.events.Copy(),
	}
}

// put writes one object into its table and every index. before is what the table holds now; either
// may be nil.
func (s *Store) put(r object.Ref, before, after object.Object) {
	i, _ := orderOf(r.Kind)
	s.dirty.tables[i] = true
	k := keyAt(r)
	if after == nil {
		s.live.tables[i].Delete(entry{key: k})
	} else {
		s.live.tables[i].Set(entry{key: k, obj: after})
	}
	s.updateIndexes(r, before, after)
}

// updateIndexes updates the indexes where before and after differ.
func (s *Store) updateIndexes(r object.Ref, before, after object.Object) {
	idx := &s.live.idx
	moveLink(idx.byOwner, &s.dirty.byOwner, r, ownerOf(before), ownerOf(after))
	s.updateMarks(r, before, after)
	s.live.plan.update(s.live, r, before, after)
	moveLink(idx.byMark, &s.dirty.byMark, r, refusalMarkOf(before), refusalMarkOf(after))
	switch r.Kind {
	case object.KindPod:
		old, _ := before.(*object.Pod)
		now, _ := after.(*object.Pod)
		s.updatePodIndexes(r, old, now)
	case object.KindNode:
		old, _ := before.(*object.Node)
		now, _ := after.(*object.Node)
		s.indexNode(r.Name, old, now)
		moveLink(idx.byMark, &s.dirty.byMark, r, resyncMarkOf(old), resyncMarkOf(now))
	case object.KindDaemonSet:
		s.indexDaemonSet(r, before, after)
	case object.KindEvent:
		s.indexEvent(before, after)
	case object.KindVolume:
		moveLink(idx.byMark, &s.dirty.byMark, r, growthMarkOf(before), growthMarkOf(after))
	}
}

func (s *Store) updatePodIndexes(r object.Ref, old, now *object.Pod) {
	idx := &s.live.idx
	s.indexPod(old, now)
	s.replaceMarks(r, marksOfOverrides(old), marksOfOverrides(now))
	moveLink(idx.byNode, &s.dirty.byNode, r, boundTo(old), boundTo(now))
	moveLink(idx.ending, &s.dirty.ending, r, endsOn(old), endsOn(now))
	if was, is := isPending(old), isPending(now); was != is {
		s.dirty.pending = true
		if is {
			idx.pending.Set(newLink(object.Ref{}, r))
		} else {
			idx.pending.Delete(newLink(object.Ref{}, r))
		}
	}
	if from, to := usageOfPod(old), usageOfPod(now); from != to || regrouped(old, now) {
		s.addUsage(from, -1)
		s.addUsage(to, 1)
	}
}

func moveLink(t tree[link], changed *bool, r, from, to object.Ref) {
	if from == to {
		return
	}
	*changed = true
	if !from.IsZero() {
		t.Delete(newLink(from, r))
	}
	if !to.IsZero() {
		t.Set(newLink(to, r))
	}
}

func nodeRef(name string) object.Ref { return object.Ref{Kind: object.KindNode, Name: name} }

// ownerOf returns the owner of an object, or the instance of a resource type that makes it.
func ownerOf(o object.Object) object.Ref {
	if o == nil {
		return object.Ref{}
	}
	if m := o.Head(); m.Owner.IsZero() {
		return m.Instance
	}
	return o.Head().Owner
}

func boundTo(p *object.Pod) object.Ref {
	if p == nil || p.Spec.Node == "" {
		return object.Ref{}
	}
	return nodeRef(p.Spec.Node)
}

// endsOn returns the node on which a stopping pod will leave room.
func endsOn(p *object.Pod) object.Ref {
	if p == nil || !p.Spec.Stop || p.Terminal() {
		return object.Ref{}
	}
	return boundTo(p)
}

// isPending reports whether the pod waits for a node. A pod that still contains its template has
// not been admitted yet: the pod controller first checks its quota and what it reads.
func isPending(p *object.Pod) bool {
	return p != nil && p.Spec.Node == "" && p.Spec.Template != "" && !p.Spec.Stop && !p.Terminal()
}

// usageOfPod returns what a pod adds to its node's usage; the zero value if nothing.
func usageOfPod(p *object.Pod) nodeUsage {
	if p == nil || p.Spec.Node == "" || p.Terminal() && !p.Returns() {
		return nodeUsage{}
	}
	return nodeUsage{node: p.Spec.Node, Usage: Usage{CPU: p.Spec.CPU, Memory: p.Spec.Memory, Pods: 1}}
}

// addUsage adds a pod's requests to its node, or subtracts them.
func (s *Store) addUsage(ask nodeUsage, sign int) {
	if ask.Pods == 0 {
		return
	}
	s.dirty.usage = true
	u, _ := s.live.idx.usage.Get(nodeUsage{node: ask.node})
	u.node, u.tenancy = ask.node, u.tenancy.plus(ask.Usage, sign)
	u.CPU += ask.CPU * object.CPU(sign)
	u.Memory += ask.Memory * object.Bytes(sign)
	u.Pods += sign
	if u.Pods == 0 {
		s.live.idx.usage.Delete(u)
		return
	}
	s.live.idx.usage.Set(u)
}

// Template returns the template of a pod; nil when it is not in the state.
func (v *Snapshot) Template(p *object.Pod) *object.PodTemplate {
	if p.Spec.Pod != nil {
		return p.Spec.Pod
	}
	t, ok := Find[*object.Template](v, object.Ref{Kind: object.KindTemplate, Namespace: p.Namespace, Name: p.Spec.Template})
	if !ok {
		return nil
	}
	return &t.Spec
}

// Expand returns the pod with its template in full, as people and nodes see it.
func (v *Snapshot) Expand(p *object.Pod) *object.Pod {
	if p.Spec.Pod != nil {
		return p
	}
	c := *p
	c.Spec.Pod = v.Template(p)
	return &c
}

func (v *Snapshot) links(t tree[link], from object.Ref) iter.Seq[object.Ref] {
	return func(yield func(object.Ref) bool) {
		first := firstLink(from)
		ascendLinks(t, first, func(l link) bool { return l.from == first.from && yield(l.to.ref()) })
	}
}

// Owned yields the objects of an owner, ordered by reference; for an instance of a resource type, the
// objects that it makes.
func (v *Snapshot) Owned(owner object.Ref) iter.Seq[object.Object] {
	return func(yield func(object.Object) bool) {
		w := lookup{v: v}
		for r := range v.links(v.idx.byOwner, owner) {
			if o, ok := w.get(r); ok && !yield(o) {
				return
			}
		}
	}
}

// PodsOf yields the pods of an owner, ordered by name.
func (v *Snapshot) PodsOf(owner object.Ref) iter.Seq[*object.Pod] {
	return func(yield func(*object.Pod) bool) {
		for o := range v.Owned(owner) {
			if p, ok := o.(*object.Pod); ok && !yield(p) {
				return
			}
		}
	}
}

// PodsOn yields the pods bound to a node, ended ones included, ordered by reference.
func (v *Snapshot) PodsOn(node string) iter.Seq[*object.Pod] {
	return func(yield func(*object.Pod) bool) {
		for r := range v.links(v.idx.byNode, nodeRef(node)) {
			if p, ok := Find[*object.Pod](v, r); ok && !yield(p) {
				return
			}
		}
	}
}

// Pending yields the pods that wait for a node, ordered by reference.
func (v *Snapshot) Pending() iter.Seq[*object.Pod] {
	return func(yield func(*object.Pod) bool) {
		w := lookup{v: v}
		for r := range v.links(v.idx.pending, object.Ref{}) {
			if p, ok := w.pod(r); ok && !yield(p) {
				return
			}
		}
	}
}

// Ending yields the bound pods that were requested to stop and have not ended, ordered by node.
func (v *Snapshot) Ending() iter.Seq[*object.Pod] {
	return func(yield func(*object.Pod) bool) {
		v.idx.ending.Scan(func(l link) bool {
			p, ok := Find[*object.Pod](v, l.to.ref())
			return !ok || yield(p)
		})
	}
}

// PendingCount returns how many pods wait for a node. O(1).
func (v *Snapshot) PendingCount() int { return v.idx.pending.Len() }

// UsageOf returns the sum of the requests of the pods bound to a node.
func (v *Snapshot) UsageOf(node string) Usage {
	u, _ := v.idx.usage.Get(nodeUsage{node: node})
	return u.Usage
}
