package reach

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// ClosedUntilDeletions returns the services that a plan switches to other pods, and that lose clients until it has
// deleted a policy of those pods. Deletions come last.
func ClosedUntilDeletions(v *state.Snapshot, p *object.Plan) []object.Ref {
	deletesPolicy := func(c object.PlannedChange) bool { return c.Ref.Kind == object.KindNetworkPolicy && c.After.IsZero() }
	switched := switchedServices(p)
	if len(switched) == 0 || !slices.ContainsFunc(p.Changes, deletesPolicy) {
		return nil
	}
	writes := &object.Plan{Changes: slices.DeleteFunc(slices.Clone(p.Changes), deletesPolicy)}
	meanwhile, finally := lostConnections(v, writes), lostConnections(v, p)
	return slices.DeleteFunc(switched, func(service object.Ref) bool {
		for c := range meanwhile {
			if c.to == service && !finally[c] {
				return false
			}
		}
		return true
	})
}

// switchedServices returns the services whose selector a plan changes.
func switchedServices(p *object.Plan) (services []object.Ref) {
	for i := range p.Changes {
		before, existed := p.Changes[i].Before.Object.(*object.Service)
		after, stays := p.Changes[i].After.Object.(*object.Service)
		if existed && stays && !maps.Equal(before.Spec.Selector, after.Spec.Selector) {
			services = append(services, after.Ref())
		}
	}
	return services
}

// connection leads from a workload or from the nodes to a service.
type connection struct{ from, to object.Ref }

// lostConnections returns the connections that are allowed before a plan, and denied after it.
func lostConnections(v *state.Snapshot, p *object.Plan) map[connection]bool {
	lost := map[connection]bool{}
	var f object.Forecast
	Add(v, p, &f)
	for _, x := range f.Reach {
		if !x.Allowed && !x.New && !x.Unused {
			lost[connection{x.From, x.To}] = true
		}
	}
	for _, service := range ClosedToNodes(v, p) {
		lost[connection{object.ReachNodes, service}] = true
	}
	return lost
}
