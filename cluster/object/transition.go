package object

import (
	"slices"
)

// Pods are replaced one by one, but a service or a network policy changes at once. From the start of a release until
// it or its revert has ended, such an object is in transition: its status has the versions that old and new pods need.

// ServiceStatus is empty unless the service is in transition.
type ServiceStatus struct {
	Versions []ServiceVersion `json:"versions,omitempty"` // the oldest first
}

// ServiceVersion is what a service had before a release, or has after it.
type ServiceVersion struct {
	Since    uint64            `json:"since,omitempty"` // the index of the revision that asked for it; 0 for the first version
	Name     string            `json:"name"`
	Aliases  []string          `json:"aliases,omitempty"`
	Ports    []ServicePort     `json:"ports,omitempty"`
	Selector map[string]string `json:"selector,omitempty"`
	AllPorts bool              `json:"all_ports,omitempty"`
	Role     ServiceRole       `json:"role,omitempty" older:"omit"`
	// Active is set if the pods of Selector receive traffic, because they are versions of the same workload.
	Active bool `json:"active,omitempty"`
	// Standby is set if they receive traffic only while the service selects no ready pod.
	Standby bool `json:"standby,omitempty"`
}

// NetworkPolicyStatus is empty unless the policy is in transition.
type NetworkPolicyStatus struct {
	Versions []NetworkPolicyVersion `json:"versions,omitempty"` // the oldest first
}

// NetworkPolicyVersion is what a policy allowed before a release, or allows after it.
type NetworkPolicyVersion struct {
	Since uint64            `json:"since,omitempty"` // as in ServiceVersion
	Spec  NetworkPolicySpec `json:"spec"`
}

// OpenPorts returns the ports on which the service accepts connections: its own, and then those that only
// other versions have. The latter are named PROTOCOL/NUMBER, and have no node ports.
func (o *Service) OpenPorts() []ServicePort {
	ports := slices.Clip(o.Spec.Ports)
	for _, x := range o.Status.Versions {
		for _, p := range x.Ports {
			if !slices.ContainsFunc(ports, func(q ServicePort) bool { return q.Port == p.Port && q.Protocol == p.Protocol }) {
				p.Name, p.NodePort = NodePortClaim(p.Protocol, p.Port), 0
				ports = append(ports, p)
			}
		}
	}
	return ports
}

// ForwardsAllPorts reports whether the service, or one of its versions during a transition, has all_ports.
func (o *Service) ForwardsAllPorts() bool {
	return o.Spec.AllPorts || slices.ContainsFunc(o.Status.Versions, func(x ServiceVersion) bool { return x.AllPorts })
}

// HasVersionNamed reports whether the service also answers to a name during its transition.
func (o *Service) HasVersionNamed(name string) bool {
	return slices.ContainsFunc(o.Status.Versions, func(x ServiceVersion) bool { return x.Name == name })
}

// FindOpenPort is FindPort among all versions of a service.
func (d Destination) FindOpenPort(s *Service) (ServicePort, error) {
	port, err := d.FindPort(s)
	for i := 0; err != nil && i < len(s.Status.Versions); i++ {
		if p, missing := d.FindPort(&Service{Spec: ServiceSpec{Ports: s.Status.Versions[i].Ports}}); missing == nil {
			return p, nil
		}
	}
	return port, err
}

// UntranslatedPorts returns the numbers of an earlier version's ports that a headless service replaces by others. Its
// clients connect to the pods directly, so no transition can keep those open.
func (o *Service) UntranslatedPorts(earlier *Service) (numbers []int) {
	for _, p := range earlier.Spec.Ports {
		kept := slices.ContainsFunc(o.Spec.Ports, func(q ServicePort) bool { return q.Port == p.Port })
		replaced := len(o.Spec.Ports) >= len(earlier.Spec.Ports) || slices.ContainsFunc(o.Spec.Ports, func(q ServicePort) bool { return q.Name == p.Name })
		if o.Spec.Type == "headless" && replaced && !kept {
			numbers = append(numbers, p.Port)
		}
	}
	return numbers
}
