package reconcile

import (
	"slices"

	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// StopPod is StopPods for one pod.
func (w *Work) StopPod(p *object.Pod, why string, cause spare.Cause) *spare.Minimum {
	return w.StopPods([]*object.Pod{p}, why, cause)
}

// StopPods requests that pods be stopped, and deletes those without a node. If the limits of the cause cannot spare all
// of them, it stops none and returns the minimum that is in the way.
func (w *Work) StopPods(pods []*object.Pod, why string, cause spare.Cause) *spare.Minimum {
	if short := w.Spare(cause, pods...); short != nil {
		return short
	}
	if w.stopped == nil {
		w.stopped = map[object.Ref]bool{}
	}
	for _, p := range pods {
		if w.IsStopped(p) {
			continue
		}
		w.stopped[p.Ref()] = true
		if p.Spec.Node == "" {
			w.Changes.Delete(p)
			continue
		}
		stopped := p.Stopped(why)
		if cause.RespectsBudget() {
			_, stopped.Spec.Disrupted = w.State.BudgetFor(p)
		}
		w.Changes.Update(p, stopped)
	}
	return nil
}

// IsStopped reports whether the stop of a pod has been requested, by this call or earlier.
func (w *Work) IsStopped(p *object.Pod) bool { return p.Spec.Stop || w.stopped[p.Ref()] }

// Spare is the check of StopPods alone, for pods that their node pauses or that stop later in this call. If it returns
// nil, further checks of this call do not count on the pods.
func (w *Work) Spare(cause spare.Cause, pods ...*object.Pod) *spare.Minimum {
	if w.State.LimitedBy(spare.Stop{Cause: cause, Pods: pods}) != nil {
		stop := spare.Stop{Cause: cause, Pods: slices.Concat(w.down, pods)}
		if short := w.State.Shortage(stop); short != nil {
			return short
		}
		w.Stop = stop
	}
	w.down = append(w.down, pods...)
	return nil
}

// BudgetOf describes a minimum that is no majority, with the pods that are ready before the stop.
func BudgetOf(m *spare.Minimum) state.Budget {
	return state.Budget{Workload: m.Workload, Ready: m.Staying + m.Stopping, Least: m.Least}
}

// ReportBlocked records an event, once, that a budget keeps a pod on its node. If this call has used up the budget,
// the next one reports it.
func (w *Work) ReportBlocked(p *object.Pod, short *spare.Minimum) {
	const reason = "disruption_blocked"
	b := BudgetOf(short)
	message := "pods stay on node " + p.Spec.Node + ": " + b.String()
	if b.Spare() == 0 && !w.HasRecentEvent(b.Workload, reason, message) {
		w.SetReason("%s has no pod to spare", b.Workload.Name)
		w.RecordEvent(b.Workload, LevelWarning, reason, "%s", message)
	}
}
