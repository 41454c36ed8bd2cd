package review

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfAbsentSchedulers finds workloads whose pods name a scheduler that cannot be asked.
func (rv *reviewer) warnOfAbsentSchedulers(_ *state.Snapshot, p *object.Plan) {
	for o := range query.WrittenBy[object.Workload](p) {
		t := object.TemplateOf(o)
		if t == nil || t.Scheduler == "" || WaitsForItself(rv.after, o.Ref()) {
			continue
		}
		by := t.SchedulerRef()
		switch of := rv.after.Template(by); {
		case of == nil:
			rv.warn(o.Ref(), "pod.scheduler", "No scheduler", "%s does not exist. The pods wait until it does, and has chosen their nodes.", by)
		case !of.Identity:
			rv.warn(o.Ref(), "pod.scheduler", "Scheduler without identity", "%s cannot ask the masters for pods, so these wait. Add identity = true to its pod.", by)
		}
	}
}

// WaitsForItself reports whether the scheduler of a workload's pods, or that of the scheduler's own
// pods and so on, is the workload.
func WaitsForItself(after overlay.State, first object.Ref) bool {
	seen := map[object.Ref]bool{}
	for at := first; !seen[at]; {
		seen[at] = true
		t := after.Template(at)
		if t == nil || t.Scheduler == "" {
			return false
		}
		if at = t.SchedulerRef(); at == first {
			return true
		}
	}
	return false
}
