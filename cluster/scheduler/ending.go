package scheduler

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// boundPod is a pod with its node, which it may have got in this round.
type boundPod struct {
	pod  *object.Pod
	node string
}

// takeOff takes pods off their nodes, to find out what would fit after their end. It returns a function
// that the caller must use to put them back, and whether any of them took room.
func (k *kernel) takeOff(v *state.Snapshot, pods []boundPod) (restore func(), some bool) {
	removed := make([]occupant, 0, len(pods))
	for _, p := range pods {
		n := k.nodeIndex(p.node)
		if c := k.lift(v, p.pod, n); c != nil {
			removed = append(removed, occupant{c, n})
		}
	}
	return func() {
		for _, x := range removed {
			k.putBack(x.node, x.class)
		}
	}, len(removed) > 0
}

// lift takes a pod off a node, and returns the result of classOn. It records no trial, so the caller must call putBack.
func (k *kernel) lift(v *state.Snapshot, p *object.Pod, n int32) *class {
	c := k.classOn(v, p, n)
	if c != nil {
		k.add(c, n, -1)
	}
	return c
}

func (k *kernel) putBack(n int32, lifted ...*class) {
	for _, c := range lifted {
		if c != nil {
			k.add(c, n, 1)
		}
	}
}

// classOn returns the class as which the kernel counts a pod on a node, or nil if it is not there. That may be a variant
// of the pod's class: this round has bound it with the limits of its volumes, or it has changed in a way that does not
// concern the others.
func (k *kernel) classOn(v *state.Snapshot, p *object.Pod, n int32) *class {
	if n < 0 {
		return nil
	}
	c := k.occupants.classes[p]
	if c == nil {
		t := v.Template(p)
		if t == nil {
			return nil
		}
		c = k.class(p, t)
		k.occupants.classes[p] = c
	}
	on := k.nodes[n].pods
	if slices.Contains(on, c) {
		return c
	}
	if i := slices.IndexFunc(on, func(x *class) bool { return x.key == c.key }); i >= 0 {
		return on[i]
	}
	return nil
}

// fitsWithout reports whether the end of some pods of one node lets a class fit there.
func (k *kernel) fitsWithout(v *state.Snapshot, c *class, pods []boundPod) bool {
	if len(pods) == 0 {
		return false
	}
	n, freed := k.nodeIndex(pods[0].node), object.Resource{}
	for _, x := range pods {
		freed = freed.Add(object.Resource{CPU: x.pod.Spec.CPU, Memory: x.pod.Spec.Memory})
	}
	if n < 0 || !k.nodes[n].wouldHold(c.shape, freed) {
		return false
	}
	restore, some := k.takeOff(v, pods)
	defer restore()
	return some && k.total(c, n) != none
}

// wouldHold reports whether the requests of a shape would fit if others were freed. It is much cheaper than taking pods off.
func (n *node) wouldHold(s *shape, freed object.Resource) bool {
	return (s.cpu == 0 || n.used.CPU+s.cpu-n.has.CPU <= freed.CPU) && (s.memory == 0 || n.used.Memory+s.memory-n.has.Memory <= freed.Memory)
}

// fitsAfterEnding reports whether a class fits on a node once the pods that are stopping there have
// ended.
func (k *kernel) fitsAfterEnding(v *state.Snapshot, c *class, n int32) bool {
	return k.fitsWithout(v, c, endingOn(v, k.nodes[n].obj.Name))
}

// endingOn returns the pods that are stopping on a node.
func endingOn(v *state.Snapshot, node string) (ending []boundPod) {
	for p := range v.PodsOn(node) {
		if p.Spec.Stop && !p.Terminal() {
			ending = append(ending, boundPod{p, p.Spec.Node})
		}
	}
	return ending
}

// nodeAfterEnding returns the first node that a class fits on once the pods that are stopping there
// have ended, or "".
func (k *kernel) nodeAfterEnding(v *state.Snapshot, c *class) string {
	o := &k.occupants
	if o.ending == nil {
		for p := range v.Ending() { // ordered by node
			if len(o.ending) == 0 || o.ending[len(o.ending)-1][0].node != p.Spec.Node {
				o.ending = append(o.ending, nil)
			}
			o.ending[len(o.ending)-1] = append(o.ending[len(o.ending)-1], boundPod{p, p.Spec.Node})
		}
	}
	if i := slices.IndexFunc(o.ending, func(pods []boundPod) bool { return k.fitsWithout(v, c, pods) }); i >= 0 {
		return o.ending[i][0].node
	}
	return ""
}
