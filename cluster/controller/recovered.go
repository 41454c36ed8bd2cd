package controller

import (
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// reasonRecovered is the reason of a run that a recovery has left incomplete.
const reasonRecovered = "recovered"

// askedBeforeRecovery reports whether the requested run is for a revision of a recovered state. The former masters
// may have carried it out.
func (r *jobReconciler) askedBeforeRecovery() bool {
	rev, ok := r.State.Get(object.Ref{Kind: object.KindRevision, Name: r.job.Spec.Run})
	return ok && r.State.Recovery().Follows(rev.Head())
}

// refuseRun records the requested run as failed, without starting it.
func (r *jobReconciler) refuseRun() {
	r.newRun(r.status.Asked)
	r.finishRun(object.JobFailed, recoveredFailure())
}

func recoveredFailure() reconcile.Failure {
	return reconcile.Failure{Reason: reasonRecovered, Message: object.StopRecovered + ", so it is not repeated; if it is still needed, apply again or use berth job run"}
}

// mayHaveStalePods reports whether a set has adopted pods after a recovery, and also counts pods that their nodes
// have yet to confirm. The first may have replaced the second, so the set must not stop any as surplus.
func mayHaveStalePods(v *state.Snapshot, n *podCensus) bool {
	if !v.HasUndecidedNodes() {
		return false
	}
	recovery, pods := v.Recovery(), n.stayingPods()
	return slices.ContainsFunc(pods, func(p *object.Pod) bool { return recovery.Lost(&p.Meta) }) &&
		slices.ContainsFunc(pods, func(p *object.Pod) bool { return v.Resync(p.Spec.Node).Undecided() })
}
