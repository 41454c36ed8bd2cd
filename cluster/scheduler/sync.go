package scheduler

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// sync updates the kernel to a snapshot of any store. It reads the nodes and pods that have changed, and
// starts from nothing when nodes were added, removed, lost or moved to another zone.
func (s *Scheduler) sync(v *state.Snapshot) {
	s.roomIn = nil
	k := s.kernel
	if k == nil {
		s.reset(v)
		return
	}
	k.round++
	last := k.occupants.from
	if !v.SameObjects(last, object.KindRevision) && !k.announced.equal(announcedIn(s.running.in(v))) ||
		!v.SameObjects(last, object.KindScheduling) || !v.SameObjects(last, object.KindImageRecord) ||
		!v.SameObjects(last, object.KindNode) && !s.replaceNodes(v) || !k.follow(v) {
		s.reset(v)
	}
}

// replaceNodes updates changed node objects. It returns false if the kernel has to be created
// again.
func (s *Scheduler) replaceNodes(v *state.Snapshot) bool {
	k, i := s.kernel, 0
	for o := range state.All[*object.Node](v, object.KindNode) {
		if i == len(k.nodes) {
			return false
		}
		if was := k.nodes[i].obj; was != o && (was.Name != o.Name || isLost(was) != isLost(o) || !k.replaceNode(int32(i), o)) {
			return false
		}
		i++
	}
	return i == len(k.nodes)
}

func isLost(n *object.Node) bool { return n.Status.Condition == object.NodeLost }

func (s *Scheduler) reset(v *state.Snapshot) {
	s.kernel = newKernel(readWeights(v), slices.Collect(state.All[*object.Node](v, object.KindNode)))
	s.kernel.announced = announcedIn(s.running.in(v))
	s.kernel.occupy(v)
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
