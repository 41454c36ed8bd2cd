package controller

import (
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

// relieveBrokenNode has the pods of a node that stays not ready replaced on other nodes, unless they still serve.
func relieveBrokenNode(w *reconcile.Work, n *object.Node) {
	if w.WaitsUntil(n.Status.Since.Add(timing.BrokenNode)) {
		return
	}
	why := "node " + n.Name + " is not ready"
	for p := range w.State.PodsOn(n.Name) {
		t := w.State.Template(p)
		replaceable := p.Owner.Kind == object.KindReplicaSet || p.Owner.Kind == object.KindStatefulSet
		if t == nil || !replaceable || p.Terminal() || p.Tied() {
			continue
		}
		serves := p.Status.Ready && !n.Status.Network.Isolated
		switch {
		case p.Spec.Stop:
			// The node may never report the end, for which rollouts and drains wait.
			if !p.Occupies() && !w.WaitsUntil(p.ChangedAt.Add(t.Grace.D()+timing.BrokenNode)) {
				giveUpPod(w, n, p)
			}
		case serves, p.Status.Ready && p.Spec.Move:
		case !canRunElsewhere(w, t, p):
			w.WakeIn(reconcile.RetryDelay)
		case p.Status.Ready:
			// It serves only clients on its own node. Its owner moves it as in a drain.
			moved := p.Clone().(*object.Pod)
			moved.Spec.Move = true
			moved.Spec.StopWhy = why
			w.SetReason("%s", why)
			w.Changes.Update(p, moved)
		case p.Occupies():
			// Its replacement has to wait until the node has confirmed the end.
			w.SetReason("%s", why)
			w.StopPod(p, why, spare.Eviction)
		default:
			giveUpPod(w, n, p)
		}
	}
}

// giveUpPod marks a pod of a node that is not ready as lost, so that its set continues without the help of that node.
func giveUpPod(w *reconcile.Work, n *object.Node, p *object.Pod) {
	message := "node " + n.Name + " is not ready: " + n.Status.Message
	w.SetReason("node %s is not ready", n.Name)
	w.Changes.UpdateStatus(p, lostPod(p, object.ReasonNodeResources, message, w.Now))
	if !p.Spec.Stop {
		w.RecordEvent(p.Ref(), reconcile.LevelWarning, "pod_replaced", "replacing the pod, because %s", message)
	}
}
