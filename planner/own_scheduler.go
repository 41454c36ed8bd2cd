package planner

import "github.com/berthdev/berth/cluster/object"

// checkSchedulers finds workloads whose pods name a scheduler that cannot be asked.
func (c *check) checkSchedulers(p *object.Plan) {
	for o := range writtenBy[object.Workload](p) {
		t := object.TemplateOf(o)
		if t == nil || t.Scheduler == "" {
			continue
		}
		by := t.SchedulerRef()
		switch of := c.templateOf(by); {
		case c.waitsForItself(o.Ref()):
			c.fail(o.Ref(), "pod.scheduler", "Waits for itself", "Its pods wait until %s has chosen their nodes, and that waits for them. Remove scheduler from one of them.", by)
		case of == nil:
			c.warn(o.Ref(), "pod.scheduler", "No scheduler", "%s does not exist. The pods wait until it does, and has chosen their nodes.", by)
		case !of.Identity:
			c.warn(o.Ref(), "pod.scheduler", "Scheduler without identity", "%s cannot ask the masters for pods, so these wait. Add identity = true to its pod.", by)
		}
	}
}

// templateOf returns the pod template of a workload as it will be; nil if it will not exist.
func (c *check) templateOf(r object.Ref) *object.PodTemplate {
	return object.TemplateOf(c.after.Base.WithTemplate(c.after.Get(r)))
}

// waitsForItself reports whether the scheduler of a workload's pods, or that of the scheduler's own
// pods and so on, is the workload.
func (c *check) waitsForItself(first object.Ref) bool {
	seen := map[object.Ref]bool{}
	for at := first; !seen[at]; {
		seen[at] = true
		t := c.templateOf(at)
		if t == nil || t.Scheduler == "" {
			return false
		}
		if at = t.SchedulerRef(); at == first {
			return true
		}
	}
	return false
}
