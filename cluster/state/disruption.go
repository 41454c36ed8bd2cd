package state

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
)

// Budget is the state of a workload's disruption budget.
type Budget struct {
	Workload     object.Ref
	Ready, Least int
}

// Spare returns how many ready pods may be stopped.
func (b Budget) Spare() int { return max(0, b.Ready-b.Least) }

// String describes the budget for a pod that it does not let stop.
func (b Budget) String() string {
	return fmt.Sprintf("the disruption budget of %s requires %d ready, and it has %d", b.Workload.Address(), b.Least, b.Ready)
}

// BudgetFor returns the budget that stopping a pod uses up. It returns false if the pod is not ready or is about to be
// paused, or if its workload has no budget.
func (v *Snapshot) BudgetFor(p *object.Pod) (Budget, bool) {
	if !p.Status.Ready || p.Spec.Stop || p.Terminal() || p.IsRun() {
		return Budget{}, false
	}
	w, ok := Find[object.Workload](v, v.WorkloadOf(p))
	if !ok || object.BudgetOf(w) == nil {
		return Budget{}, false
	}
	want, _ := w.Pods()
	b := Budget{Workload: w.Ref(), Least: object.BudgetOf(w).Least(want)}
	for _, x := range v.VolumesStoppingForBackups() {
		for _, paused := range v.pausedBy(x) {
			if paused.Ref() == p.Ref() {
				return Budget{}, false
			}
			if v.WorkloadOf(paused) == b.Workload {
				b.Ready--
			}
		}
	}
	if w.Owns() == object.KindPod {
		b.Ready += v.PodSet(w.Ref()).Count(PodReady)
		return b, true
	}
	for set := range v.Owned(w.Ref()) {
		b.Ready += v.PodSet(set.Ref()).Count(PodReady)
	}
	return b, true
}

// Disruptions counts the ready pods that one writer is about to stop, by workload.
type Disruptions map[object.Ref]int

// Add counts pods if their budgets can spare all of them. Otherwise it counts none, and returns a budget that cannot.
func (d Disruptions) Add(v *Snapshot, pods ...*object.Pod) (exceeded Budget, ok bool) {
	var counted []object.Ref
	for _, p := range pods {
		b, limited := v.BudgetFor(p)
		if !limited {
			continue
		}
		if d[b.Workload] >= b.Spare() {
			for _, w := range counted {
				d[w]--
			}
			return b, false
		}
		d[b.Workload]++
		counted = append(counted, b.Workload)
	}
	return Budget{}, true
}

// checkDisruptions refuses the events of a changeset if they disrupt more pods than the budgets can spare now.
// Controllers and scheduler decide on snapshots, so each of them may have seen the same spare pod.
func (v *Snapshot) checkDisruptions(events []Event) error {
	var pods []*object.Pod
	for i := range events {
		if after, ok := events[i].After.(*object.Pod); ok && after.Spec.Disrupted && after.Spec.Stop && events[i].Part != object.PartStatus && events[i].Before != nil {
			pods = append(pods, events[i].Before.(*object.Pod))
		}
		if x, ok := events[i].After.(*object.PersistentVolume); ok && events[i].Part != object.PartStatus {
			if before, ok := events[i].Before.(*object.PersistentVolume); ok && v.pausedBy(before) == nil {
				pods = append(pods, v.pausedBy(x)...)
			}
		}
	}
	if pods == nil {
		return nil
	}
	if b, ok := (Disruptions{}).Add(v, pods...); !ok {
		return object.Errorf(object.CodeConflict, b.Workload, "has no pod to spare any more: %s", b)
	}
	return nil
}

// PriorityLimit returns the highest priority that pods in a namespace can have; false if there is no limit.
func (v *Snapshot) PriorityLimit(namespace string) (int, bool) {
	ns, ok := Find[*object.Namespace](v, object.Ref{Kind: object.KindNamespace, Name: namespace})
	if !ok || ns.Spec.MaxPriority == nil {
		return 0, false
	}
	return *ns.Spec.MaxPriority, true
}

// Priority returns the priority of a template's pods. Those that are older than the limit of their namespace
// have at most that.
func (v *Snapshot) Priority(namespace string, t *object.PodTemplate) int {
	if limit, ok := v.PriorityLimit(namespace); ok {
		return min(t.Priority, limit)
	}
	return t.Priority
}

// ApprovedPriority returns the priority that a template's pods have against those of other namespaces. It is 0
// unless an administrator has set a limit for their namespace.
func (v *Snapshot) ApprovedPriority(namespace string, t *object.PodTemplate) int {
	if t == nil || t.Priority == 0 {
		return 0
	}
	limit, _ := v.PriorityLimit(namespace)
	return min(t.Priority, limit)
}
