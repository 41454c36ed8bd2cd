package scheduler

import (
	"reflect"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// preparedNode returns the best node that has got the images of a pod before its predecessor was stopped without a
// plan. It returns the chosen node if that is one of them, or if the pod fits on none.
func (k *kernel) preparedNode(v *state.Snapshot, c *class, p *object.Pod, chosen int32) int32 {
	if chosen = k.nodeWithImages(v, c, p, chosen); v.Count(object.KindImagePull) == 0 {
		return chosen
	}
	requesters := []object.Ref{p.Owner, v.WorkloadOf(p)}
	for i := range p.Spec.Volumes {
		requesters = append(requesters, p.Spec.Volumes[i].Ref(p.Namespace))
	}
	best, high, images := chosen, int64(none), c.key.tmpl.ForPull()
	for _, by := range slices.Compact(requesters) {
		for x := range v.ImagePulls(by) {
			switch n := k.nodeIndex(x.Spec.Node); {
			case n < 0 || !x.Spec.Candidate || !x.Status.Done || !reflect.DeepEqual(x.Spec.Pod, images):
			case n == chosen:
				return chosen
			case k.total(c, n) > high:
				best, high = n, k.total(c, n)
			}
		}
	}
	return best
}

// nodeWithImages returns the best node that has the images of a pod whose stack is returning to an earlier release, or
// else the chosen node. The way back must not depend on a registry, or on a password that it has turned back, too.
func (k *kernel) nodeWithImages(v *state.Snapshot, c *class, p *object.Pod, chosen int32) int32 {
	rev, ok := v.NewestRevision(p.Stack)
	if !ok || rev.Status.Phase == object.RevisionHealthy || rev.Spec.Cause != object.CauseRevert && rev.Spec.Target == 0 {
		return chosen
	}
	best, high, images := chosen, int64(none), c.key.tmpl.PinnedImages()
	if !k.nodes[chosen].obj.LacksImages(images) {
		return chosen
	}
	for i := range k.nodes {
		if n := int32(i); k.nodes[n].obj.CountImages(images) == len(images) && k.total(c, n) > high {
			best, high = n, k.total(c, n)
		}
	}
	return best
}
