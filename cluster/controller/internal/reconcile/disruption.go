package reconcile

import (
	"maps"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Disrupt is StopPod for pods that are moved without a rollout. It stops all of them, or none if a disruption budget
// cannot spare them; then it returns that budget and false.
func (w *Work) Disrupt(why string, pods ...*object.Pod) (state.Budget, bool) {
	used := state.Disruptions{}
	maps.Copy(used, w.disrupted)
	if b, ok := used.Add(w.State, pods...); !ok {
		return b, false
	}
	for _, p := range pods {
		before := len(w.Changes.Changes)
		w.StopPod(p, why)
		if _, limited := w.State.BudgetFor(p); limited && len(w.Changes.Changes) > before {
			w.Changes.Changes[before].Object.Object.(*object.Pod).Spec.Disrupted = true
		}
	}
	return state.Budget{}, true
}

// countStop counts a pod that stops for any reason against its budget, so that Disrupt does not rely on it.
func (w *Work) countStop(p *object.Pod) {
	if b, limited := w.State.BudgetFor(p); limited {
		if w.disrupted == nil {
			w.disrupted = state.Disruptions{}
		}
		w.disrupted[b.Workload]++
	}
}

// ReportBlocked records an event, once, that a budget keeps a pod on its node. If this call has used up the budget,
// the next one reports it.
func (w *Work) ReportBlocked(p *object.Pod, b state.Budget) {
	const reason = "disruption_blocked"
	message := "pods stay on node " + p.Spec.Node + ": " + b.String()
	if b.Spare() == 0 && !w.Exists(object.Ref{Kind: object.KindEvent, Namespace: p.Namespace, Name: object.EventName(b.Workload, reason, message)}) {
		w.SetReason("%s has no pod to spare", b.Workload.Name)
		w.RecordEvent(b.Workload, LevelWarning, reason, "%s", message)
	}
}
