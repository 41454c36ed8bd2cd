package object

import "fmt"

// PriorityAdvice says what to do about a PriorityExcess.
const PriorityAdvice = "Lower the priority, or ask an administrator to raise max_priority."

// PriorityExcess returns how a write gives pods a priority above the limit of their namespace, or "". ns and before
// may be nil. A workload that is older than the limit can keep its priority; the scheduler uses the limit instead.
func PriorityExcess(ns *Namespace, before, after Object) string {
	if ns == nil || ns.Spec.MaxPriority == nil {
		return ""
	}
	highest := func(o Object) (priority int, some bool) {
		t := TemplateOf(o)
		if t == nil {
			return 0, false
		}
		priority = t.Priority
		if r, rolls := o.(Workload).Rollout(); rolls {
			for _, check := range r.Update.RunChecks() {
				priority = max(priority, check.Run.Pod.Priority)
			}
		}
		return priority, true
	}
	is, some := highest(after)
	if was, existed := highest(before); !some || is <= *ns.Spec.MaxPriority || existed && is <= was {
		return ""
	}
	return fmt.Sprintf("has the priority %d, and the namespace %s allows at most %d", is, ns.Name, *ns.Spec.MaxPriority)
}

func (t *PodTemplate) checkPreemption(c *checker, at *step) {
	if t.Preempt && t.Scheduler != "" {
		c.fail(at.to("preempt"), "Preemption with a custom scheduler", "A custom scheduler could decline the node on which pods were preempted. Remove preempt or scheduler.")
	}
}
