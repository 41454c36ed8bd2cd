package host

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
	"github.com/berthdev/berth/cmd/internal/daemon/serviceflags"
	"github.com/berthdev/berth/cmd/internal/machines"
)

// futureFlags returns the flags that a service will have after the apply.
func (s service) futureFlags(m machines.Machine) []string {
	flags := s.fileFlags
	if desired := desiredFlags(m, s.role); desired != nil {
		flags = slices.Concat(without(flags, serviceflags.Extra(s.role, flags)), desired)
	}
	return slices.Concat(s.unitFlags, flags)
}

// listenAddresses returns where a service will listen according to a flag, or else on all addresses with a default port.
func (s service) listenAddresses(m machines.Machine, flag string, defaultPort uint16) (list []netip.AddrPort) {
	values := flagValues(s.futureFlags(m), flag)
	if len(values) == 0 {
		return []netip.AddrPort{netip.AddrPortFrom(netip.IPv4Unspecified(), defaultPort)}
	}
	for value := range strings.SplitSeq(strings.Join(values, ","), ",") {
		host, portText, _ := net.SplitHostPort(value)
		port, err := strconv.ParseUint(portText, 10, 16)
		if err != nil {
			continue // the service reports it
		}
		address, err := netip.ParseAddr(host)
		if err != nil {
			address = netip.IPv4Unspecified()
		}
		list = append(list, netip.AddrPortFrom(address, uint16(port)))
	}
	return list
}

// memberAddresses returns where the machine will listen for other members.
func (r *Report) memberAddresses(m machines.Machine) (list []netip.AddrPort) {
	if m.Roles.Master {
		list = append(list, r.master.listenAddresses(m, "--listen", preflight.APIPort)...)
		list = append(list, r.master.listenAddresses(m, "--raft", preflight.RaftPort)...)
	}
	if m.Roles.Node {
		list = append(list, r.node.listenAddresses(m, "--listen", preflight.AgentPort)...)
	}
	return list
}

func (r *Report) webAddresses(m machines.Machine) []netip.AddrPort {
	return slices.Concat(r.node.listenAddresses(m, "--ingress-http", 80), r.node.listenAddresses(m, "--ingress-https", 443))
}

func (r *Report) ports(m machines.Machine) machines.Ports {
	port := func(s service, flag string, port uint16) uint16 {
		for _, address := range s.listenAddresses(m, flag, port) {
			port = address.Port()
		}
		return port
	}
	return machines.Ports{
		API:   port(r.master, "--listen", preflight.APIPort),
		Raft:  port(r.master, "--raft", preflight.RaftPort),
		Agent: port(r.node, "--listen", preflight.AgentPort),
	}
}

// openedPorts returns the ports that the machine opens in its firewall if it serves ingresses.
func (r *Report) openedPorts(m machines.Machine) (ports []uint16) {
	flags := r.node.futureFlags(m)
	if slices.Contains(flags, "--ingress-closed") || slices.Contains(flags, "--ingress-closed=true") {
		return nil
	}
	for _, address := range r.webAddresses(m) {
		ports = append(ports, address.Port())
	}
	return slices.Compact(ports)
}

func (r *Report) portProblems(m machines.Machine) []machines.Problem {
	list := r.takenPorts(r.memberAddresses(m), "Stop and disable that program.")
	if m.Roles.Ingress {
		const remedy = "Stop and disable that program, remove the role ingress, or set --ingress-http and --ingress-https in node_flags."
		list = append(list, r.takenPorts(r.webAddresses(m), remedy)...)
	}
	return list
}

func (r *Report) takenPorts(needed []netip.AddrPort, remedy string) (list []machines.Problem) {
	for _, address := range needed {
		i := slices.IndexFunc(r.listeners, func(l listener) bool { return !l.ofBerth && collide(l.address, address) })
		if i >= 0 {
			list = append(list, problem(fmt.Sprintf("port %d is in use by %s", address.Port(), r.listeners[i].process), remedy)...)
		}
	}
	return list
}

func collide(a, b netip.AddrPort) bool {
	shareAddress := a.Addr() == b.Addr() || a.Addr().IsUnspecified() || b.Addr().IsUnspecified()
	return a.Port() == b.Port() && shareAddress
}

// RangeProblems returns the routes of a new node that lie in the cluster's ranges for pods and services. founding has
// the flags of berth cluster create by name, and may leave out those with their default.
func (r *Report) RangeProblems(m machines.Machine, founding map[string]string) (list []machines.Problem) {
	if !m.Roles.Node || r.node.facts().Configured {
		return nil
	}
	ranges := map[string]string{"pods": object.PodsDefault, "services": object.ServicesDefault}
	maps.Copy(ranges, founding)
	for _, name := range []string{"pods", "services"} {
		reserved, _ := object.Prefix(ranges[name]) // an invalid range overlaps nothing
		for _, route := range r.routes {
			inside := reserved.Overlaps(route.prefix) && route.prefix.Bits() >= reserved.Bits()
			if inside && !strings.HasPrefix(route.link, "berth") {
				list = append(list, problem(fmt.Sprintf("%s has a route to %s, which is in the range %s of %s", route.link, route.prefix, reserved, name),
					"Remove that route or address. For a new cluster, you can instead set "+name+" in the machines block.")...)
				break
			}
		}
	}
	return list
}
