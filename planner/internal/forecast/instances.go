package forecast

import (
	"maps"
	"slices"
	"sync"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
)

// awaitedInstances returns the instances of a plan for whose readiness a rollout waits.
func awaitedInstances(v *state.Snapshot, p *object.Plan) []object.Ref {
	after := sync.OnceValue(func() overlay.State { return overlay.Of(v, p) })
	var out []object.Ref
	seen := map[object.Ref]bool{}
	for i := range p.Changes {
		if p.Changes[i].After.IsZero() {
			continue
		}
		in := p.Changes[i].Ref
		if in.Kind.Type() == "" {
			in = p.Changes[i].After.Head().Instance
		}
		if in.IsZero() || seen[in] {
			continue
		}
		seen[in] = true
		if t, ok := after().Get(object.Ref{Kind: object.KindResourceType, Name: in.Kind.Type()}).(*object.ResourceType); ok && t.Controlled(object.ReadyVariable) {
			out = append(out, in)
		}
	}
	return out
}

// reportInstances makes the awaited instances ready and cleans up after deleted ones, as their
// controllers would. What else these decide is not forecast. It reports whether it has changed any.
func (r *simulation) reportInstances() bool {
	if len(r.instances)+len(r.deleting) == 0 {
		return false
	}
	v, c := r.fork.Snapshot(), object.Changeset{Author: "forecast", Time: r.now}
	for _, ref := range r.deleting {
		if in, ok := state.Find[*object.Instance](v, ref); ok && !in.Status.Deleting.IsZero() && !in.Status.Cleaned {
			status := in.Status
			status.Cleaned = true
			c.SetStatus(in, &status)
		}
	}
	r.deleting = nil
	r.instances = slices.DeleteFunc(r.instances, func(ref object.Ref) bool {
		in, ok := state.Find[*object.Instance](v, ref)
		if ok && in.Spec.Controlled[object.ReadyVariable] != "true" {
			ready := in.Clone().(*object.Instance)
			ready.Spec.Controlled = maps.Clone(in.Spec.Controlled)
			if ready.Spec.Controlled == nil {
				ready.Spec.Controlled = map[string]object.Value{}
			}
			ready.Spec.Controlled[object.ReadyVariable] = "true"
			c.Update(in, ready)
		}
		return ok
	})
	return !c.Empty() && r.apply(c) == nil
}
