package proxy

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// The chains of an opening.
const (
	chainInput     = "BERTH-INPUT"      // filter, from INPUT
	chainIngress   = "BERTH-INGRESS"    // filter, from INPUT after the owner's rules: the ports of the ingress
	chainOutput    = "BERTH-OUTPUT"     // filter, from OUTPUT
	chainTunnel    = "BERTH-TUNNEL"     // filter, from both: VXLAN packets between the nodes
	chainRelay     = "BERTH-RELAY"      // filter, from FORWARD: packets between two nodes behind NAT
	chainOutside   = "BERTH-OUTSIDE"    // raw, from PREROUTING: drops packets of machines outside the cluster
	chainMembers   = "BERTH-MEMBERS"    // raw, from that chain: drops packets unless a node has sent them
	chainClearText = "BERTH-CLEAR-TEXT" // mangle, from POSTROUTING: drops packets that would leave unencrypted
)

const portNames = 53

// Opening lists the packets that the node itself sends and receives for its pods.
type Opening struct {
	Own   netip.Prefix     // this node's pods, which use its DNS server
	Pods  netip.Prefix     // the pods of all nodes, to which its probes and its ingress connect
	Nodes []netip.Addr     // sorted addresses of the nodes with which it exchanges VXLAN packets
	Ports []netip.AddrPort // TCP ports of its ingress; an unspecified address means all addresses
	// UDPPorts are the UDP ports of its ingress.
	UDPPorts []netip.AddrPort
	// Masters has the addresses of the masters' APIs, one of which may be on this machine.
	Masters []netip.AddrPort
	// WireGuard opens its port, and through the tunnel also APIPort, from which other nodes fetch volumes.
	WireGuard bool
	APIPort   int
	// Direct has the addresses of the nodes with which it may exchange the packets of pods without a tunnel.
	Direct []netip.Addr
	// Closed keeps other machines away from pods and services. If it is nil, they are open.
	Closed *Boundary
}

// Boundary describes a closed pod network.
type Boundary struct {
	Services netip.Prefix
	Allowed  []netip.Prefix // exceptions
	CNI      bool           // the interfaces of the pods have unknown names
}

// hostPrefix returns the range that has only one address.
func hostPrefix(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// chains returns the rules of an opening for IPv4 or IPv6, as iptables-save prints them.
func (o *Opening) chains(ipv6 bool) ruleSet {
	ofFamily := func(list []netip.Addr) []netip.Addr {
		return slices.DeleteFunc(slices.Clone(list), func(a netip.Addr) bool { return a.Is6() != ipv6 })
	}
	x := *o
	if x.Nodes, x.Direct = ofFamily(o.Nodes), ofFamily(o.Direct); ipv6 {
		x.Own, x.Pods = netip.Prefix{}, netip.Prefix{}
	}
	set := ruleSet{"filter": x.accepted(ipv6), "raw": x.boundary(), "mangle": {}}
	if x.WireGuard && x.Pods.IsValid() && len(x.Direct) == 0 { // such as by the default route, while the device is gone
		set["mangle"][chainClearText] = []string{"-o berth+ -j RETURN", fmt.Sprintf("-d %s -j RETURN", x.Own.Masked()), fmt.Sprintf("-d %s -j DROP", x.Pods.Masked())}
	}
	for _, chains := range set {
		maps.DeleteFunc(chains, func(_ string, rules []string) bool { return len(rules) == 0 })
	}
	return set
}

// accepted returns the chains of the table filter.
func (o *Opening) accepted(ipv6 bool) map[string][]string {
	var in, ingress, out, tunnel, relay []string
	if o.Own.IsValid() {
		for _, protocol := range []string{"udp", "tcp"} {
			in = append(in, fmt.Sprintf("-s %s -p %[2]s -m %[2]s --dport %d -j ACCEPT", o.Own.Masked(), protocol, portNames))
		}
	}
	for _, m := range o.Masters {
		if o.Own.IsValid() && m.Addr().Is4() {
			in = append(in, fmt.Sprintf("-s %s -d %s/32 -p tcp -m tcp --dport %d -j ACCEPT", o.Own.Masked(), m.Addr(), m.Port()))
		}
	}
	if o.Pods.IsValid() {
		in = append(in, fmt.Sprintf("-s %s -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", o.Pods.Masked()),
			fmt.Sprintf("-s %s -d %[1]s -p icmp -m icmp --icmp-type 8 -j ACCEPT", o.Pods.Masked())) // tests of the paths
		out = append(out, fmt.Sprintf("-d %s -j ACCEPT", o.Pods.Masked()))
	}
	accept := func(protocol string, ports []netip.AddrPort) {
		for _, p := range ports {
			if rule := fmt.Sprintf("-p %s -m %[1]s --dport %d -j ACCEPT", protocol, p.Port()); p.Addr().IsUnspecified() {
				ingress = append(ingress, rule)
			} else if p.Addr().Is6() == ipv6 {
				ingress = append(ingress, fmt.Sprintf("-d %s %s", hostPrefix(p.Addr()), rule))
			}
		}
	}
	accept("tcp", o.Ports)
	accept("udp", o.UDPPorts)
	if o.WireGuard { // it authenticates its peers, whose addresses NAT may change
		in = append(in, fmt.Sprintf("-p udp -m udp --dport %d -j ACCEPT", object.WireGuardPort))
		out = append(out, fmt.Sprintf("-p udp -m udp --sport %d -j ACCEPT", object.WireGuardPort))
	}
	if o.WireGuard && !ipv6 {
		in = append(in, fmt.Sprintf("-i berthw+ -p tcp -m tcp --dport %d -j ACCEPT", o.APIPort))
		relay = []string{"-i berthw+ -o berthw+ -j ACCEPT"}
	}
	if len(o.Nodes) > 0 {
		// Other packets skip the list of nodes.
		jump := fmt.Sprintf("-p udp -m udp --dport %d -j %s", object.VXLANPort, chainTunnel)
		in, out = append(in, jump), append(out, jump)
	}
	for _, a := range o.Nodes {
		tunnel = append(tunnel, fmt.Sprintf("-s %s -j ACCEPT", hostPrefix(a)), fmt.Sprintf("-d %s -j ACCEPT", hostPrefix(a)))
	}
	return map[string][]string{chainInput: in, chainIngress: ingress, chainOutput: out, chainTunnel: tunnel, chainRelay: relay}
}

// boundary returns the chains of the table raw. They see packets before their translation, so those for node ports
// and host ports, and answers to pods, still have the address of the node.
func (o *Opening) boundary() map[string][]string {
	if o.Closed == nil {
		return nil
	}
	var rules, members []string
	add := func(format string, p netip.Prefix) { rules = append(rules, fmt.Sprintf(format, p.Masked())) }
	if len(o.Nodes) > 0 {
		rules = append(rules, fmt.Sprintf("-p udp -m udp --dport %d -m addrtype --dst-type LOCAL -g %s", object.VXLANPort, chainMembers))
	}
	if o.Pods.IsValid() {
		rules = append(rules, "-i berth+ -j RETURN", "-i lo -j RETURN")
		for _, p := range o.Closed.Allowed {
			if p.Bits() == 0 { // iptables-save leaves that range out
				rules = append(rules, "-j RETURN")
			} else {
				add("-s %s -j RETURN", p)
			}
		}
		if o.Closed.CNI {
			add("-s %s -j RETURN", o.Own)
		}
		if len(o.Direct) > 0 {
			add("-s %[1]s -d %[1]s -j RETURN", o.Pods)
			add("-d %s -g "+chainMembers, o.Pods)
		} else if !o.Closed.CNI { // other rules trust these addresses
			add("-s %s -j DROP", o.Pods)
		}
		add("-d %s -j DROP", o.Pods)
		if o.Closed.Services.IsValid() {
			add("-d %s -j DROP", o.Closed.Services)
		}
	}
	for _, a := range slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(o.Nodes, o.Direct)), netip.Addr.Compare)) {
		members = append(members, fmt.Sprintf("-s %s -j RETURN", hostPrefix(a)))
	}
	if len(members) > 0 {
		members = append(members, "-j DROP")
	}
	return map[string][]string{chainOutside: rules, chainMembers: members}
}
