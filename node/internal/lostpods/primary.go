package lostpods

import (
	"net/netip"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// Primary has the address that a service for the primary leads to. It is empty while there is no primary, and may have
// several addresses during the release that gives the service its role.
type Primary []netip.Addr

// PrimaryOf returns false if a service does not follow the primary. e may be nil.
func PrimaryOf(s *object.Service, e *object.Endpoints) (p Primary, follows bool) {
	if s.Spec.Role != object.ServiceRolePrimary || e == nil {
		return nil, false
	}
	for _, x := range e.Spec.Ready {
		if a, err := netip.ParseAddr(x.Address); err == nil {
			p = append(p, a)
		}
	}
	return p, true
}

// Replaces reports whether the service's connections to a pod have to be reset. They stay while there is no primary,
// because the pod may get the role back. The answer needs no earlier view, so it also holds after a restart of the agent.
func (p Primary) Replaces(pod netip.Addr) bool { return len(p) > 0 && !slices.Contains(p, pod) }
