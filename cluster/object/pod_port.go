package object

import "slices"

// ContainerPort is a port a container listens on.
type ContainerPort struct {
	Name        string `json:"name" hcl:"name,label" doc:"Name by which services and probes refer to the port."`
	Port        int    `json:"port" hcl:"port,required" doc:"Port number, from 1 to 65535."`
	Protocol    string `json:"protocol" hcl:"protocol" default:"tcp" enum:"tcp,udp,sctp" doc:"Transport protocol."`
	HostPort    int    `json:"host_port,omitempty" hcl:"host_port" doc:"Port of the node on which this port is also exposed. Only one pod on each node can use a given host port."`
	HostAddress string `json:"host_address,omitempty" hcl:"host_address" doc:"IPv4 address of the node on which host_port is exposed, such as 127.0.0.1. Default: all addresses."`
}

// HostPort returns the node's port that a port of one of the pod's containers claims; 0 if
// none.
func (t *PodTemplate) HostPort(p *ContainerPort) int {
	if t.HostNetwork {
		return p.Port
	}
	return p.HostPort
}

// HasHostPorts reports whether a container claims a port of the node. t may be nil.
func (t *PodTemplate) HasHostPorts() bool {
	return slices.ContainsFunc(t.PortsOf(), func(p ContainerPort) bool { return t.HostPort(&p) != 0 })
}
