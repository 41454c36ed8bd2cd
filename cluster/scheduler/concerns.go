package scheduler

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Concerns reports whether an event may change the result of a round, for example by a new pod, free room
// or a changed node. The leader runs no round without such an event.
func Concerns(e state.Event) bool {
	switch e.Ref.Kind {
	case object.KindPod:
		if e.Part != object.PartStatus {
			return true
		}
		p, ok := e.After.(*object.Pod)
		was, _ := e.Before.(*object.Pod)
		// A member that has lost its data waits for another one to run.
		return ok && (p.Terminal() || was != nil && p.Owner.Kind == object.KindStatefulSet && len(p.Spec.Volumes) > 0 &&
			p.Status.Phase == object.PodRunning && (was.Status.Phase != p.Status.Phase || p.Status.Ready && !was.Status.Ready))
	case object.KindNode, object.KindTemplate:
		return true
	case object.KindVolume: // a pod may wait for its source, or for the end of a task
		return e.Part != object.PartStatus || e.After.(*object.PersistentVolume).Spec.Task != nil
	}
	if endsTurn(e) || mayAllowPreemption(e) {
		return true
	}
	if k := e.Ref.Kind; e.Part != object.PartStatus && e.Before != nil && (k == object.KindStatefulSet || k == object.KindDeployment) {
		return len(object.TemplateOf(e.Before).Persistent()) > 0 // its reservations may end
	}
	was, _ := e.Before.(*object.Deployment)
	is, _ := e.After.(*object.Deployment)
	return was != nil && is != nil && was.Status.Phase != is.Status.Phase // see outgoingPods
}

// Concerns is the function Concerns for the pods of the last round. One that waits for its turn may wait for the
// workloads of its victims to become ready.
func (b *Binder) Concerns(e state.Event) bool {
	if Concerns(e) {
		return true
	}
	was, ok := e.Before.(object.Workload)
	is, stays := e.After.(object.Workload)
	if b.due.IsZero() || !ok || !stays {
		return false
	}
	_, had := was.Pods()
	_, have := is.Pods()
	return have.Ready > had.Ready || was.Health().State != is.Health().State
}

// mayAllowPreemption reports whether an event changes a limit of priorities, or what a budget or a majority can spare.
func mayAllowPreemption(e state.Event) bool {
	if e.Ref.Kind == object.KindNamespace {
		return e.Part != object.PartStatus
	}
	if set, ok := e.Before.(*object.StatefulSet); ok && len(set.Status.Away) > 0 {
		return true
	}
	if object.BudgetOf(e.Before) == nil || e.After == nil {
		return false
	}
	wanted, had := e.Before.(object.Workload).Pods()
	want, have := e.After.(object.Workload).Pods()
	return e.Part != object.PartStatus || have.Ready > had.Ready || want < wanted
}
