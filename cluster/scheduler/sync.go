package scheduler

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// emptyTemplate replaces the template of a bound pod if it does not exist: the cpu and memory in
// the pod's row still count.
var emptyTemplate = &object.PodTemplate{}

// sync updates the kernel to a snapshot of any store. It reads the nodes whose object or tenancy
// has changed, and starts from nothing when nodes were added, removed or moved to another zone.
func (s *Scheduler) sync(v *state.Snapshot) {
	if s.kernel == nil {
		s.reset(v)
		return
	}
	k := s.kernel
	k.round++
	for _, n := range s.stale {
		k.nodes[n].tenancy = unreadTenancy
	}
	last, whole := s.last, len(s.stale) == 0
	s.last, s.stale = v, s.stale[:0]
	if !v.SameObjects(last, object.KindRevision) && !k.announced.equal(announcedIn(s.running.in(v))) ||
		!v.SameObjects(last, object.KindScheduling) || !v.SameObjects(last, object.KindNode) && !s.replaceNodes(v) {
		s.reset(v)
		return
	}
	if !whole || !v.SameTenancies(last) {
		s.readTenancies(v)
	}
}

// replaceNodes updates changed node objects. It returns false if the kernel has to be created
// again.
func (s *Scheduler) replaceNodes(v *state.Snapshot) bool {
	k, i := s.kernel, 0
	for o := range state.All[*object.Node](v, object.KindNode) {
		if i == len(k.nodes) || (k.nodes[i].obj != o && (k.nodes[i].obj.Name != o.Name || !k.replaceNode(int32(i), o))) {
			return false
		}
		i++
	}
	return i == len(k.nodes)
}

// unreadTenancy is the tenancy of a node whose pods have to be read again.
var unreadTenancy = new(state.Tenancy)

func (s *Scheduler) reset(v *state.Snapshot) {
	var nodes []*object.Node
	for n := range state.All[*object.Node](v, object.KindNode) {
		nodes = append(nodes, n)
	}
	s.kernel, s.last, s.stale = newKernel(readWeights(v), nodes), v, s.stale[:0]
	s.kernel.announced = announcedIn(s.running.in(v))
	s.readTenancies(v)
}

// readTenancies walks nodes and tenancies side by side, both ordered by name, and reads the pods of
// the nodes whose tenancy has changed. It compares names only there: a tenancy belongs to one node.
func (s *Scheduler) readTenancies(v *state.Snapshot) {
	nodes, i := s.kernel.nodes, 0
	for name, tenancy := range v.Tenancies() {
		for i < len(nodes) && nodes[i].tenancy != tenancy && nodes[i].obj.Name < name {
			s.readPodsOfNode(v, int32(i), nil)
			i++
		}
		if i < len(nodes) && (nodes[i].tenancy == tenancy || nodes[i].obj.Name == name) { // otherwise the node no longer exists
			s.readPodsOfNode(v, int32(i), tenancy)
			i++
		}
	}
	for ; i < len(nodes); i++ {
		s.readPodsOfNode(v, int32(i), nil)
	}
}

// readPodsOfNode replaces the kernel's pods of a node by those of the snapshot.
func (s *Scheduler) readPodsOfNode(v *state.Snapshot, i int32, tenancy *state.Tenancy) {
	k := s.kernel
	n := &k.nodes[i]
	if n.tenancy == tenancy {
		return
	}
	n.tenancy = tenancy
	for len(n.pods) > 0 {
		k.unbind(n.pods[len(n.pods)-1], i)
	}
	if tenancy == nil {
		return
	}
	for p := range v.PodsOn(n.obj.Name) {
		if p.Terminal() && !p.Returns() {
			continue
		}
		t := v.Template(p)
		if t == nil {
			t = emptyTemplate
			s.stale = append(s.stale, i)
		}
		k.bind(k.class(p, t), i)
	}
}

// dropUnusedClasses drops all caches once unused classes outnumber the others. The next round reads
// the snapshot again, which gives the same results.
func (s *Scheduler) dropUnusedClasses() {
	k := s.kernel
	if k.count < 2*s.live+4096 {
		return
	}
	s.live = 0
	for _, c := range k.classes {
		for ; c != nil; c = c.next {
			if c.live > 0 {
				s.live++
			}
		}
	}
	if k.count >= 2*s.live+4096 {
		s.kernel = nil
	}
}
