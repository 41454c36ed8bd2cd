package controller

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rollout"
	"github.com/berthdev/berth/cluster/state"
)

// makeRoomAsReleased lets a revert whose pods fit nowhere stop a pod first, if the release that it reverts did so. The
// restored update block may need room for a surge, which that release did not need.
func (r *deploymentReconciler) makeRoomAsReleased(in *rollout.Input) {
	if r.wanted == nil || in.New.Pods == in.New.Available {
		return
	}
	c := r.State.Reverting(r.d.Stack, r.d.Ref())
	if c == nil || c.Before.IsZero() {
		return
	}
	released := c.Before.Object.(*object.Deployment)
	most := released.Spec.Update.Unavailable.Of(released.Replicas(), false)
	if _, first := object.StopsFirst(released); first {
		most = max(released.Replicas(), 1)
	} else if most == 0 {
		return
	}
	hasRoom := func(p *object.Pod) bool { return p.Status.Reason != object.ReasonUnplaceable }
	if lacking := len(slices.DeleteFunc(slices.Collect(r.wanted.pods.With(state.PodFailing)), hasRoom)); lacking > 0 {
		in.Surge, in.Unavailable = 0, max(in.Unavailable, min(lacking, most))
	} else if r.status.Available < in.Want {
		in.Surge, in.Unavailable = 0, max(in.Unavailable, 1)
	}
}
