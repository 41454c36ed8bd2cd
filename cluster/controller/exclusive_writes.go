package controller

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rollout"
)

// exclusiveNodes returns the number of the deployment's pods if each of them has the directories
// that it writes to itself on its node. It returns 0 if two pods share a node, or none writes a
// directory. Pods that are stopping write until they have ended. A pod that is missing because its
// node is lost or full counts as before: otherwise the next one could be placed beside another.
func (r *deploymentReconciler) exclusiveNodes() int {
	if r.State.WritesExclusively(r.d.Namespace, &r.d.Spec.Pod) {
		return r.d.Replicas()
	}
	writes := func(x *version) bool { return x.rows > 0 && len(x.set.Spec.Pod.WritesDirectories()) > 0 }
	if len(r.d.Spec.Pod.WritesDirectories()) == 0 && !slices.ContainsFunc(r.versions, writes) {
		return 0
	}
	on := map[string]bool{}
	for _, x := range r.versions {
		for p := range r.State.PodsOf(x.set.Ref()) {
			if p.Spec.Node == "" || p.Terminal() {
				continue
			}
			if on[p.Spec.Node] {
				return 0
			}
			on[p.Spec.Node] = true
		}
	}
	return min(max(len(on), r.status.Alone), r.d.Replicas())
}

// limitToStopFirst makes a rollout stop pods before it starts their replacements if each of them
// has a directory to itself. A single pod stops before anything starts. Of several, as many stop at
// once as the configuration allows, but at least one. Scaling up beyond the nodes that they have
// had to themselves needs all of them.
func (r *deploymentReconciler) limitToStopFirst(in *rollout.Input) {
	next := &r.d.Spec.Pod
	if r.wanted != nil { // after an abort, it is not the declared version
		next = &r.wanted.set.Spec.Pod
	}
	hasVolumeAlone := r.status.Alone > 0 && r.State.WritesExclusively(r.d.Namespace, next) // the count may be that of a reverted version
	if r.d.Spec.Update.Strategy != "recreate" && !hasVolumeAlone && len(next.WritesDirectories()) == 0 {
		return // The usual case does not need the copy, which is allocated.
	}
	d := *r.d
	d.Status = r.status
	_, first := object.StopsFirst(&d)
	if in.Recreate = first && (d.Spec.Update.Strategy == "recreate" || in.Want == 1 || d.Status.Alone == 1); first && !in.Recreate {
		in.Surge, in.Unavailable = 0, max(1, in.Unavailable, in.Want-d.Status.Alone+1)
	}
}
