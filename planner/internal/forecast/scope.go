package forecast

import (
	"slices"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// scope has the objects that a plan is responsible for, in any stack. A simulation runs the whole
// cluster, but its forecast has only what happens to these.
type scope map[object.Ref]bool

func scopeOf(v *state.Snapshot, p *object.Plan) scope {
	s := make(scope, len(p.Changes))
	if p.Operation != nil {
		for _, r := range p.Operation.On {
			s.addWritten(v, r, p.Operation.Name == object.OperationNodeLoss)
		}
		s.addMoves(v, p.Operation)
		return s
	}
	quotas := false
	for i := range p.Changes {
		c := &p.Changes[i]
		if c.Ref.Kind.HasPods() && !c.Moved() && c.OnlyOwns() {
			continue // only its stack or address changes
		}
		if s[c.Ref] = true; c.Moved() {
			s[c.From] = true
		}
		if p.Cause == object.CauseWrite {
			s.addWritten(v, c.Ref, c.After.IsZero())
		}
		quotas = quotas || c.Ref.Kind == object.KindNamespace
	}
	for _, x := range query.Restarts(v, p) {
		s[x.Workload] = true
	}
	for _, stack := range p.Stacks() {
		for _, r := range controller.Inherited(v, stack) {
			s[r] = true
		}
		if quotas {
			s.addLimitedByQuota(v, stack)
		}
	}
	stacks := p.Stacks()
	for pod := range v.Pending() { // the plan may make room for them
		if pod.Status.Reason == object.ReasonUnplaceable && slices.Contains(stacks, pod.Stack) {
			s[v.WorkloadOf(pod)] = true
		}
	}
	return s
}

// addWritten adds the workloads that a write of an object outside of a revision affects. Pods that
// belong to their node are affected only if the node is gone.
func (s scope) addWritten(v *state.Snapshot, r object.Ref, gone bool) {
	if o, ok := v.Get(r); ok {
		s[v.WorkloadOf(o)] = true
	}
	if r.Kind != object.KindNode {
		return
	}
	for pod := range v.PodsOn(r.Name) {
		if query.Live(pod) && (gone || !pod.Owner.Kind.PerNode()) {
			s[v.WorkloadOf(pod)] = true
		}
	}
}

// addLimitedByQuota adds the workloads of a stack whose pods wait for a larger quota.
func (s scope) addLimitedByQuota(v *state.Snapshot, stack string) {
	for _, k := range object.Workloads() {
		for o := range v.List(k, state.OfStack(stack)) {
			set, _ := limitedByQuota(v, o.Ref())
			if pod, ok := o.(*object.Pod); set != nil || ok && pod.Status.Reason == object.ReasonQuota {
				s[v.WorkloadOf(o)] = true
			}
		}
	}
}

// has reports whether an object is in the scope, or belongs to a workload that is.
func (s scope) has(v *state.Snapshot, o object.Object) bool { return s[v.WorkloadOf(o)] }

// namespaces returns the namespaces of the objects in the scope.
func (s scope) namespaces() map[string]bool {
	out := map[string]bool{}
	for r := range s {
		out[r.Namespace] = true
	}
	return out
}

// hasVolume reports whether a volume is in the scope, or belongs to or is mounted by a workload
// that is.
func (s scope) hasVolume(v *state.Snapshot, r object.Ref) bool {
	if x, ok := state.Find[*object.PersistentVolume](v, r); s[r] || ok && s[x.Spec.Of] {
		return true
	}
	for pod := range v.PodsMounting(r) {
		if s.has(v, pod) {
			return true
		}
	}
	return false
}

// images returns the images that the workloads of the scope run.
func (s scope) images(v *state.Snapshot) map[string]bool {
	out := map[string]bool{}
	for r := range s {
		o, _ := v.Get(r)
		if t := object.TemplateOf(v.WithTemplate(o)); t != nil {
			for _, c := range slices.Concat(t.Init, t.Containers) {
				out[c.Image] = true
			}
		}
	}
	return out
}
