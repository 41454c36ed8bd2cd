package revision

import (
	"cmp"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// RevertFloor returns the number of ready pods to which the running revert of a workload may go down for capacity, as the
// plan of the failed release has announced it. It returns false if that plan announced none.
func RevertFloor(v *state.Snapshot, w object.Workload) (int, bool) {
	change := v.Reverting(w.Head().Stack, w.Ref())
	back, ok := v.NewestRevision(w.Head().Stack)
	if change == nil || !ok || back.Spec.Cause != object.CauseRevert {
		return 0, false
	}
	release, ok := state.Find[*object.Revision](v, refOf(back.Spec.Stack, back.Spec.Parent))
	if !ok {
		return 0, false
	}
	for _, rev := range sequenceOf(v, release) { // the release may have moved the workload to another stack
		if planned, ok := rev.Spec.Promised(cmp.Or(change.From, w.Ref())); ok {
			return planned.RevertFloor, planned.RevertFloor > 0
		}
	}
	return 0, false
}

// revertAdvice returns the end of the message for a revert that lacks capacity while ready pods of the failed version
// hold some. Only a deployment keeps such pods until their replacements run.
func (a *reconciler) revertAdvice(g gate) string {
	d, ok := a.get(g.object).(*object.Deployment)
	if a.rev.Spec.Cause != object.CauseRevert || !ok {
		return ""
	}
	set, ok := state.Find[*object.ReplicaSet](a.State, object.Ref{Kind: object.KindReplicaSet, Namespace: d.Namespace, Name: d.Status.Set})
	exceedsQuota := ok && health.LastFailure(set.Status).Reason == object.ReasonQuota
	if g.Reason != object.ReasonUnplaceable && !exceedsQuota {
		return ""
	}
	if r, _ := d.Rollout(); a.readyAsDeclared(d, r.Status) >= d.Status.Ready {
		return ""
	}
	return "; to let ready pods of the failed version make room, apply the previous configuration with --stop-first"
}
