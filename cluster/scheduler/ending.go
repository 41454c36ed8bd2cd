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
// that puts them back, and whether any of them took room.
func (k *kernel) takeOff(v *state.Snapshot, pods []boundPod) (restore func(), some bool) {
	type binding struct {
		class *class
		node  int32
	}
	var removed []binding
	for _, p := range pods {
		if n, t := k.nodeIndex(p.node), v.Template(p.pod); n >= 0 && t != nil {
			if c := k.classOn(n, p.pod, t); k.unbind(c, n) {
				removed = append(removed, binding{c, n})
			}
		}
	}
	return func() {
		for _, b := range removed {
			k.bind(b.class, b.node)
		}
	}, len(removed) > 0
}

// classOn returns the class as which the kernel counts a pod on a node. That may be a variant of the pod's class: this
// round has bound it with the limits of its volumes, or it has changed in a way that does not concern the others.
func (k *kernel) classOn(n int32, p *object.Pod, t *object.PodTemplate) *class {
	c := k.class(p, t)
	on := k.nodes[n].pods
	if i := slices.IndexFunc(on, func(x *class) bool { return x.key == c.key }); i >= 0 && !slices.Contains(on, c) {
		return on[i]
	}
	return c
}

// fitsWithout reports whether the end of some pods of one node lets a class fit there.
func (k *kernel) fitsWithout(v *state.Snapshot, c *class, pods []boundPod) bool {
	restore, some := k.takeOff(v, pods)
	defer restore()
	return some && k.total(c, k.nodeIndex(pods[0].node)) != none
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
	var ending []boundPod // of one node; Ending is ordered by node
	for p := range v.Ending() {
		if len(ending) > 0 && ending[0].node != p.Spec.Node {
			if k.fitsWithout(v, c, ending) {
				return ending[0].node
			}
			ending = ending[:0]
		}
		ending = append(ending, boundPod{p, p.Spec.Node})
	}
	if k.fitsWithout(v, c, ending) {
		return ending[0].node
	}
	return ""
}
