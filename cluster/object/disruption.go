package object

import "fmt"

// DisruptionBudget limits how many pods of a workload drains, rebalancing, volume moves, backups and preemption may stop.
type DisruptionBudget struct {
	MinAvailable   *Amount `json:"min_available,omitempty" hcl:"min_available" doc:"Number or percentage of the pods that must stay ready. A percentage is rounded up."`
	MaxUnavailable *Amount `json:"max_unavailable,omitempty" hcl:"max_unavailable" doc:"Number or percentage of the pods that may be unready. A percentage is rounded up."`
}

// Least returns how many pods must stay ready of a workload that wants a number of them.
func (b *DisruptionBudget) Least(want int) int {
	switch {
	case b.MinAvailable != nil:
		return b.MinAvailable.Of(want, true)
	case b.MaxUnavailable != nil:
		return max(0, want-b.MaxUnavailable.Of(want, true))
	}
	return 0
}

// BudgetOf returns the disruption budget of an object, or nil.
func BudgetOf(o Object) *DisruptionBudget {
	switch o := o.(type) {
	case *Deployment:
		return o.Spec.Budget
	case *StatefulSet:
		return o.Spec.Budget
	}
	return nil
}

func (b *DisruptionBudget) check(c *checker, at *step) {
	if (b.MinAvailable == nil) == (b.MaxUnavailable == nil) {
		c.fail(at, "Invalid disruption budget", "Set exactly one of min_available and max_unavailable.")
	}
}

// checkRoom warns of a budget that never lets a drain move a pod. replacesFirst says that a drain starts the
// replacement of a pod before it stops the pod.
func (b *DisruptionBudget) checkRoom(c *checker, at *step, replicas int, a *Autoscale, replacesFirst bool) {
	if b == nil || c.isUnknownBelow("autoscale") || c.isUnknownBelow("disruption_budget") {
		return
	}
	pods, more := count(replicas, "pod"), ", or run more pods"
	if a != nil {
		replicas, pods, more = a.Min, fmt.Sprintf("as few as %s", count(a.Min, "pod")), ", or raise min in the autoscale block"
	}
	if b.Least(maxPods) == maxPods { // it requires all pods, however many there are
		more = ""
	}
	switch least := b.Least(replicas); {
	case replicas == 0:
	case least > replicas:
		c.warn(at.to("disruption_budget"), "Budget blocks every drain", "The budget requires %d ready, but the workload has %s, so no drain could move them. Lower the budget%s.", least, pods, more)
	case least == replicas && !replacesFirst:
		c.warn(at.to("disruption_budget"), "Budget blocks every drain", "The budget requires %d ready of %s, and each has to stop before its replacement starts, so no drain could move them. Lower the budget%s.", least, pods, more)
	}
}

// Preemption is a pod that the scheduler stops to make room for one of higher priority.
type Preemption struct {
	Pod      Ref    `json:"pod"`
	Workload Ref    `json:"workload"`
	Stack    string `json:"stack,omitempty"`
	Node     string `json:"node"`
	Priority int    `json:"priority"`
	For      Ref    `json:"for"` // the pod that gets the room
	// ForWorkload is the workload of that pod.
	ForWorkload Ref `json:"for_workload,omitzero"`
	// Stable says that the workload has completed its rollout at that moment.
	Stable bool `json:"stable,omitempty"`
	// Waits says, in a forecast, that a pod of the workload still fits on no node at the end of the apply.
	Waits bool `json:"waits,omitempty"`
	// Delayed says, in a forecast, that a pod of the workload fits on no node until the apply has made room again.
	Delayed bool `json:"delayed,omitempty"`
}

// Blocked is a pod that a plan cannot move, because the disruption budget of its workload has no pod to spare.
type Blocked struct {
	Pod      Ref    `json:"pod"`
	Workload Ref    `json:"workload"`
	Reason   string `json:"reason"`
}
