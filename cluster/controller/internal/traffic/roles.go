package traffic

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// RoleFilter returns a function that reports whether a backend has the role that a service selects.
func RoleFilter(v *state.Snapshot, s *object.Service) func(*object.Pod) bool {
	if s.Spec.Role == "" {
		return func(*object.Pod) bool { return true }
	}
	// A release that adds or removes the role together with the probe has pods whose role is unknown.
	changesRole := slices.ContainsFunc(versionsOf(s), func(x object.ServiceVersion) bool { return x.Role == "" })
	primary := object.PrimaryAmong(Backends(v, s))
	return func(p *object.Pod) bool {
		switch {
		case s.Spec.Role == object.ServiceRoleReplica:
			return !p.Status.Primary // a superseded pod that still claims the role follows no primary
		case primary != nil:
			return p.Name == primary.Name
		case v.HasRoles(p):
			return p.Status.PrimaryIndex > 0 // it is lost and has no successor; see object.Endpoint.Lost
		}
		return changesRole
	}
}

// ServesUntilItEnds reports whether a pod that is being stopped keeps the traffic of a service. A primary does, because
// no other pod can take that traffic before it has given up its role.
func ServesUntilItEnds(s *object.Service, p *object.Pod) bool {
	stopping := p.Spec.Stop || p.Status.Phase == object.PodStopping
	return s.Spec.Role == object.ServiceRolePrimary && p.IsPrimary() && stopping
}
