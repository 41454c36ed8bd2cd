package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// cutOffMargin is how much later than the node the masters treat a pod that is cut off as stopped:
// clocks differ, and kills take a moment.
const cutOffMargin = time.Minute

// replaceCutOffPod marks a pod on a lost node as stopped when the node has stopped it, too: after
// stop_when_cut_off without masters.
func replaceCutOffPod(w *reconcile.Work, p *object.Pod) {
	t := w.State.Template(p)
	if t == nil || t.StopWhenCutOff == 0 || slices.ContainsFunc(p.Spec.Volumes, func(v object.PodVolume) bool { return !v.Source.Remote }) {
		return
	}
	since := p.Status.Since
	if n, ok := state.Find[*object.Node](w.State, object.Ref{Kind: object.KindNode, Name: p.Spec.Node}); ok && n.Status.Since.After(since) {
		since = n.Status.Since // it was heard after the pod was lost, and has not reported it
	}
	if w.WaitsUntil(since.Add(t.StopWhenCutOff.D() + t.Grace.D() + cutOffMargin)) {
		return
	}
	after := p.Clone().(*object.Pod)
	after.Status.Phase, after.Status.Since = object.PodStopped, w.Now
	after.Status.Message = fmt.Sprintf("node %s does not answer, and has stopped it after %s without masters", p.Spec.Node, t.StopWhenCutOff)
	w.SetReason("pod %s was stopped by its node", p.Name)
	w.Changes.UpdateStatus(p, after)
	if !p.Spec.Stop {
		w.Changes.Update(p, p.Stopped(after.Status.Message))
	}
}
