package object

import "net/netip"

// checkHostAddresses checks the addresses to which a container binds its host ports.
func (x *Container) checkHostAddresses(c *checker, at *step) {
	for _, p := range x.Ports {
		if p.HostAddress == "" {
			continue
		}
		here := at.port(p.Name).to("host_address")
		switch a, err := netip.ParseAddr(p.HostAddress); {
		case p.HostPort == 0:
			c.fail(here, "Superfluous attribute", "host_address restricts a host port to one address. Add host_port, or remove host_address.")
		case err != nil || !a.Is4() || a.IsUnspecified() || a.IsMulticast():
			c.fail(here, "Invalid address", "%q is not an IPv4 address of a node, such as \"127.0.0.1\". To use all addresses, remove host_address.", p.HostAddress)
		}
	}
}

// checkHostNetworkPorts refuses a host address that would restrict nothing.
func (t *PodTemplate) checkHostNetworkPorts(c *checker, at *step) {
	for _, p := range t.PortsOf() {
		if t.HostNetwork && p.HostAddress != "" {
			c.fail(at.to("host_network"), "Host address without effect", "With host_network, the program chooses the addresses that it listens on. Configure it to listen on %q, and remove host_address from port %q.", p.HostAddress, p.Name)
		}
	}
}
