package controller

import (
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

// A lost pod may still run and serve, so its replacement starts before it is requested to stop; see
// object.Pod.StandsBy. If its node reports it first, it counts again, and its set removes the replacement as surplus.

// lostPod returns a pod with the status of a lost one.
func lostPod(p *object.Pod, reason, message string, now time.Time) *object.Pod {
	after := p.Clone().(*object.Pod)
	after.Status.Phase = object.PodLost
	after.Status.Ready = false
	after.Status.ReadySince = time.Time{}
	after.Status.Reason = reason
	after.Status.Message = message
	after.Status.Since = now
	return after
}

// stopReplacedOriginals stops the lost pods of a set for which it has available replacements.
func stopReplacedOriginals(w *reconcile.Work, rs *object.ReplicaSet, n *podCensus) {
	needed := min(max(rs.Spec.Replicas-n.ready, 0), len(n.standingBy))
	for _, p := range n.standingBy[needed:] {
		w.SetReason("%s has replaced its lost pods", rs.Name)
		w.StopPod(p, "lost; replaced", spare.Repair)
	}
}

// originalsMayReturn reports whether lost pods keep their places because no node has been connected for long. If three
// nodes were cut off and n1 reports first, it would otherwise get all pods, although n2 and n3 report a second later.
func originalsMayReturn(w *reconcile.Work) bool {
	for n := range state.All[*object.Node](w.State, object.KindNode) {
		isConnected := n.Status.Condition != object.NodeLost && n.Status.SilentSince.IsZero()
		if isConnected && !w.WaitsUntil(w.DeadlineAfter(n.Status.Since, timing.Suspicion)) {
			return false
		}
	}
	w.WakeIn(reconcile.RetryDelay) // the set may have no pod on the node that returns
	return true
}

// stopUnreportedPods stops the lost pods that a node has not reported since it became ready, so that they no longer
// keep their room. Nodes before format 5 do not start such pods again after a reboot.
func stopUnreportedPods(w *reconcile.Work, n *object.Node) {
	for p := range w.State.PodsOn(n.Name) {
		if !p.StandsBy() || w.WaitsUntil(w.DeadlineAfter(reconcile.Latest(n.Status.Since, p.Status.Since), timing.BrokenNode)) {
			continue
		}
		w.SetReason("node %s has returned without some of its pods", n.Name)
		w.StopPod(p, "node "+n.Name+" has returned without it", spare.Repair)
	}
}

// waitsForNodes reports whether all nodes were lost in the middle of the rollout. It then stays where it is: no new pod
// could start, and its next steps or its revert would stop the pods that may still serve.
func (r *deploymentReconciler) waitsForNodes() bool {
	st := &r.d.Status
	if st.Phase != object.RolloutProgressing || st.Observed != r.d.Version {
		return false
	}
	interrupted := false
	for _, x := range r.versions {
		for p := range x.pods.With(state.PodEnded) {
			interrupted = interrupted || p.StandsBy() && !p.Status.Since.Before(st.Since)
		}
	}
	if !interrupted {
		return false
	}
	for n := range state.All[*object.Node](r.State, object.KindNode) {
		if n.Status.Condition != object.NodeLost {
			return false
		}
	}
	r.WakeIn(reconcile.RetryDelay)
	return true
}
