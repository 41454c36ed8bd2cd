package planner

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// replaceEvictedPods adds the declared pods that a taint of the same plan evicts. Nothing else would
// start them again, and a revert has to know of them.
func (d *differ) replaceEvictedPods() {
	for _, x := range d.order {
		ref := x.Object.Ref()
		if ref.Kind != object.KindPod || !d.covers(ref) {
			continue
		}
		pod, ok := state.Find[*object.Pod](d.v, ref)
		if !ok || pod.Stack != d.r.Stack || !live(pod) || d.changes[ref] != nil {
			continue
		}
		change := d.changes[object.Ref{Kind: object.KindNode, Name: pod.Spec.Node}]
		if change == nil {
			continue
		}
		node, ok := change.After.Object.(*object.Node)
		if !ok || !slices.ContainsFunc(node.Spec.Taints, func(t object.Taint) bool {
			return t.Effect == "no_execute" && !object.Tolerated(object.TemplateOf(x.Object).Tolerations, t)
		}) {
			continue
		}
		before := withTemplate(d.v, pod)
		d.protect(x, before, x.Object)
		d.addChange(&object.PlannedChange{
			Ref: ref, Address: x.Address, Actions: []string{object.ActionDelete, object.ActionCreate}, Reason: object.ReasonReplaceTemplate,
			Before: object.Any{Object: plain(before)}, After: object.Any{Object: plain(x.Object)}, Hidden: countAttributes(x.Object),
		})
	}
}
