package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
)

// uncertainMargin takes the place of timing.LeaseMargin if only the agent stops the pod, as before format 5, or if the
// time of the node's last report is unknown, as after a restore.
const uncertainMargin = time.Minute

// replaceCutOffPod marks a pod with stop_when_cut_off as stopped, once its lost node must have stopped it.
func replaceCutOffPod(w *reconcile.Work, p *object.Pod) {
	t := w.State.Template(p)
	n, exists := state.Find[*object.Node](w.State, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
	if !exists || t == nil || t.StopWhenCutOff == 0 || p.Tied() {
		return
	}
	lease := max(t.StopWhenCutOff.D(), timing.ShortestLease)
	if w.WaitsUntil(stoppedBy(n, p, lease+t.Grace.D())) {
		return
	}
	after := p.Clone().(*object.Pod)
	after.Status.Phase, after.Status.Since = object.PodStopped, w.Now
	after.Status.Message = fmt.Sprintf("node %s does not answer, and has stopped it after %s without masters", n.Name, object.Duration(lease))
	w.SetReason("pod %s was stopped by its node", p.Name)
	w.Changes.UpdateStatus(p, after)
	if !p.Spec.Stop {
		w.Changes.Update(p, p.Stopped(after.Status.Message))
	}
	conflictWithReports(w, n)
}

// stoppedBy returns when a lost pod counts as stopped, if it can outlive the last report of its node by lifetime.
func stoppedBy(n *object.Node, p *object.Pod, lifetime time.Duration) time.Time {
	later := func(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
	if !n.Status.EnforcesLeases || n.Status.SilentSince.IsZero() {
		return later(n.Status.Since, p.Status.Since).Add(lifetime + uncertainMargin)
	}
	afterLoss := p.Status.Since.Add(time.Millisecond) // one changeset cannot write a status twice
	return later(n.Status.SilentSince.Add(lifetime+timing.LeaseMargin), afterLoss)
}

// conflictWithReports makes the changeset fail if a lost node has reported since the snapshot, which may have renewed
// its leases. Expectations cover only specs, so it writes the node's status unchanged.
func conflictWithReports(w *reconcile.Work, n *object.Node) {
	if !slices.ContainsFunc(w.Changes.Changes, func(c object.Change) bool { return c.Ref == n.Ref() }) {
		w.Changes.UpdateStatus(n, n)
	}
}
