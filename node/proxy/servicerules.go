package proxy

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// The chains of services. A new connection passes a tree: by the address's /22 and /27 (or by 32
// node ports) to the chain of one port of one service, whose rules translate it. So the number of
// rules to pass is the same with 5,000 services as with 50, and a changed service means writing one
// chain.
const (
	chainServices = "BERTH-SERVICES"   // nat, from PREROUTING and OUTPUT
	chainPorts    = "BERTH-SVC-PORTS"  // nat: node ports
	chainMasq     = "BERTH-SVC-MASQ"   // nat, from POSTROUTING: connections whose answers must return through this node
	chainSelf     = "BERTH-SVC-SELF"   // nat: pods that reach themselves
	chainReject   = "BERTH-SVC-REJECT" // filter, from FORWARD and OUTPUT: addresses without a service
	chainPass     = "BERTH-SVC-PASS"   // filter, from FORWARD: between outside and other nodes' pods
	chainClosed   = "BERTH-SVC-CLOSED" // filter, from INPUT: node ports without a ready pod

	prefixAddresses = "BERTH-SVC-A-" // nat: a range of addresses
	prefixNodePorts = "BERTH-SVC-N-" // nat: a range of node ports
	prefixPods      = "BERTH-SVC-P-" // nat: port of a service, to all its pods
	prefixLocal     = "BERTH-SVC-L-" // nat: port of a service, to its pods on this node
)

const (
	bucketBits  = 5  // a chain of the tree has at most 32 children
	bucketStart = 27 // prefix length of the smallest range of addresses
)

// affinityDefault is how long a client stays with its pod after its last connection.
const affinityDefault = 3 * time.Hour

// layout has everything that the rules depend on except services and endpoints.
type layout struct {
	node     string
	own      netip.Prefix // the pods of this node
	pods     netip.Prefix // the pods of all nodes
	services netip.Prefix // virtual addresses
	gateway  netip.Addr   // this node's address in the pod network, if it has one
	lacks    lacks
}

// lacks says what the kernel or its iptables does not support.
type lacks struct {
	sctp     bool
	affinity bool
}

// part has the rules of one service. It depends only on the layout, the service and its endpoints,
// and is cached while these stay the same.
type part struct {
	addr     netip.Addr          // virtual address; not valid for services without one
	chains   map[string][]string // in the nat table
	virtual  []entry             // rules for its virtual address
	ports    []entry             // rules for its node ports
	closed   []entry             // node ports without a ready pod
	local    []netip.Addr        // its pods on this node
	flows    []flow              // its TCP and UDP ports
	problems []string
}

// entry is a rule in a chain that several services share.
type entry struct {
	addr     netip.Addr // not valid for node ports
	protocol string
	port     int
	service  object.Ref
	rule     string
}

// flow is a TCP or UDP port whose connections are cleaned up when pods leave.
type flow struct {
	protocol uint8
	addr     netip.Addr
	port     uint16
	nodePort uint16
	name     string // of the port
	service  *object.Service
	eps      *object.Endpoints // may be nil
}

// target is a pod that gets connections of a port.
type target struct {
	pod   string
	node  string
	share string
	at    netip.AddrPort
}

// group gets a share of a service's connections, divided equally among its targets.
type group struct {
	weight  int64
	targets []target
}

// part returns the rules of one service. eps may be nil.
func (l layout) part(svc *object.Service, eps *object.Endpoints) *part {
	p := &part{}
	if !svc.Spec.Virtual() || svc.Spec.Address == "" {
		return p
	}
	addr, err := netip.ParseAddr(svc.Spec.Address)
	if err != nil || !addr.Is4() {
		p.problem(svc, "its address %q is not an IPv4 address", svc.Spec.Address)
		return p
	}
	if svc.Spec.Affinity == "client_ip" && l.lacks.affinity {
		p.problem(svc, "affinity to a client's address needs the match \"recent\" of iptables, which this node's kernel lacks; connections are spread without it. Load the module xt_recent")
	}
	p.addr, p.chains = addr, map[string][]string{}
	for _, port := range svc.OpenPorts() {
		l.port(p, svc, &port, addr, eps)
	}
	if svc.ForwardsAllPorts() {
		l.allPorts(p, svc, eps)
	}
	p.local = l.localPods(eps)
	return p
}

// localPods returns the pods on this node that may reach themselves through a service. It includes those that get
// no new connections, because a packet can be translated just before the rules change and masqueraded just after.
func (l layout) localPods(eps *object.Endpoints) []netip.Addr {
	if eps == nil {
		return nil
	}
	var local []netip.Addr
	for _, list := range [][]object.Endpoint{eps.Spec.Ready, eps.Spec.NotReady, eps.Spec.Leaving} {
		for _, e := range list {
			if e.Node != l.node {
				continue
			}
			if a, err := netip.ParseAddr(e.Address); err == nil && a.Is4() {
				local = append(local, a)
			}
		}
	}
	return local
}

func (p *part) problem(svc *object.Service, format string, args ...any) {
	s := fmt.Sprintf("service %s/%s: ", svc.Namespace, svc.Name) + fmt.Sprintf(format, args...)
	if !slices.Contains(p.problems, s) {
		p.problems = append(p.problems, s)
	}
}

// port adds the rules of one port.
func (l layout) port(p *part, svc *object.Service, sp *object.ServicePort, addr netip.Addr, eps *object.Endpoints) {
	protocol := cmp.Or(sp.Protocol, "tcp")
	if protocol == "sctp" && l.lacks.sctp {
		p.problem(svc, "port %q uses sctp, which this node's kernel cannot forward; its other ports work. Load the modules nf_conntrack and xt_sctp, or use a kernel that has them", sp.Name)
		return
	}
	groups := p.groups(svc, sp.Name, eps)
	all, local := 0, 0
	everywhere := true // whether this node has pods for each share
	here := make([]group, len(groups))
	for i, g := range groups {
		here[i].weight = g.weight
		for _, t := range g.targets {
			if t.node == l.node {
				here[i].targets = append(here[i].targets, t)
			}
		}
		all, local = all+len(g.targets), local+len(here[i].targets)
		everywhere = everywhere && len(here[i].targets) > 0
	}
	name := fmt.Sprintf("%s/%s:%s", svc.Namespace, svc.Name, sp.Name)
	comment := `-m comment --comment "` + mark(name) + `"`
	match := fmt.Sprintf("-m %s --dport ", protocol)
	nodePort := 0
	if svc.Spec.Type == "node_port" {
		nodePort = sp.NodePort
	}
	if number := map[string]uint8{"tcp": unix.IPPROTO_TCP, "udp": unix.IPPROTO_UDP}[protocol]; number != 0 {
		p.flows = append(p.flows, flow{protocol: number, addr: addr, port: uint16(sp.Port), nodePort: uint16(nodePort), name: sp.Name, service: svc, eps: eps})
	}
	if all == 0 {
		if svc.ForwardsAllPorts() { // a declared port never leads to another target than its own
			p.virtual = append(p.virtual, entry{addr: addr, protocol: protocol, port: sp.Port, service: svc.Ref(),
				rule: fmt.Sprintf("-d %s/32 -p %s %s %s%d -j RETURN", addr, protocol, comment, match, sp.Port)})
		}
		if nodePort != 0 {
			p.closed = append(p.closed, entry{protocol: protocol, port: nodePort, service: svc.Ref(),
				rule: fmt.Sprintf("! -d 127.0.0.0/8 -p %s %s -m addrtype --dst-type LOCAL %s%d -j REJECT --reject-with %s", protocol, comment, match, nodePort, refusal(protocol))})
		}
		return
	}
	chain := leaf(prefixPods, addr, name)
	p.chains[chain] = l.choose(svc, protocol, groups)
	p.virtual = append(p.virtual, entry{addr: addr, protocol: protocol, port: sp.Port, service: svc.Ref(),
		rule: fmt.Sprintf("-d %s/32 -p %s %s %s%d -j %s", addr, protocol, comment, match, sp.Port, chain)})
	if nodePort == 0 {
		return
	}
	// Clients from outside are sent to a pod of this node, which then sees their own address, but
	// not if a share has pods only on other nodes.
	if everywhere && local < all {
		chain = leaf(prefixLocal, addr, name)
		p.chains[chain] = l.choose(svc, protocol, here)
	}
	p.ports = append(p.ports, entry{protocol: protocol, port: nodePort, service: svc.Ref(),
		rule: fmt.Sprintf("-p %s %s %s%d -j %s", protocol, comment, match, nodePort, chain)})
}

// pods returns the pods behind the port: true if they get new connections, false if they only keep
// existing ones. It is rarely needed, so it is not cached for all services.
func (f *flow) pods() map[netip.AddrPort]bool {
	pods := map[netip.AddrPort]bool{}
	for _, g := range new(part).groups(f.service, f.name, f.eps) {
		for _, t := range g.targets {
			pods[t.at] = true
		}
	}
	if f.eps == nil {
		return pods
	}
	for _, list := range [][]object.Endpoint{f.eps.Spec.Ready, f.eps.Spec.NotReady, f.eps.Spec.Leaving} { // including ready pods that belong to no share
		for _, e := range list {
			a, err := netip.ParseAddr(e.Address)
			if at := netip.AddrPortFrom(a, uint16(e.Ports[f.name])); err == nil && (at.Port() != 0 || f.name == otherPorts) && !pods[at] {
				pods[at] = false
			}
		}
	}
	return pods
}

// groups returns the service's shares with the ready pods that have the port, without empty shares.
// A service without shares has one group.
func (p *part) groups(svc *object.Service, port string, eps *object.Endpoints) []group {
	if eps == nil {
		return nil
	}
	shares := svc.Spec.SharesIn(eps)
	split := len(shares) > 0
	if len(shares) == 0 {
		shares = []object.ServiceShare{{Weight: 1}}
	}
	var out []group
	for _, s := range shares {
		if s.Weight <= 0 {
			continue
		}
		g := group{weight: int64(s.Weight)}
		for _, e := range eps.Spec.Ready {
			n := e.Ports[port]
			if has := n != 0 || port == otherPorts && e.AllPorts; !has || split && e.Share != s.Name {
				continue
			}
			a, err := netip.ParseAddr(e.Address)
			if err != nil || !a.Is4() {
				p.problem(svc, "pod %s has no IPv4 address but %q", e.Pod, e.Address)
				continue
			}
			g.targets = append(g.targets, target{pod: e.Pod, node: e.Node, share: s.Name, at: netip.AddrPortFrom(a, uint16(n))})
		}
		if len(g.targets) > 0 {
			out = append(out, g)
		}
	}
	return out
}

// choose returns the rules that send a connection to one of the targets: each is tried in turn,
// with the probability that makes it fair among the remaining ones. An empty protocol matches all.
func (l layout) choose(svc *object.Service, protocol string, groups []group) []string {
	match := ""
	if protocol != "" {
		match = "-p " + protocol + " "
	}
	var stay, pick []string
	var later int64 // weight of the groups after this one
	for _, g := range groups {
		later += g.weight
	}
	sticky := svc.Spec.Affinity == "client_ip" && !l.lacks.affinity
	seconds := int64(cmp.Or(svc.Spec.AffinityTimeout.D(), affinityDefault) / time.Second)
	for _, g := range groups {
		later -= g.weight
		for i, t := range g.targets {
			left := int64(len(g.targets) - i)
			// Of the remaining weight, n targets share weight and the later groups have later; one
			// target has weight/n.
			n := int64(len(g.targets))
			chance := chance(g.weight, left*g.weight+later*n)
			set := ""
			if sticky {
				list := fmt.Sprintf("--name %s --mask 255.255.255.255 --rsource", affinityList(svc, t))
				stay = append(stay, fmt.Sprintf("%s-m recent --update --seconds %d --reap %s -j DNAT --to-destination %s", match, max(seconds, 1), list, t.destination()))
				set = "-m recent --set " + list + " "
			}
			pick = append(pick, fmt.Sprintf("%s%s%s-j DNAT --to-destination %s", match, chance, set, t.destination()))
		}
	}
	return append(stay, pick...)
}

// chance returns the match that accepts num of den packets. The kernel compares 31 random bits, so
// the real probability is off by 2^-32 at most; the text is as iptables prints it.
func chance(num, den int64) string {
	if num >= den {
		return ""
	}
	const unit = 1 << 31
	k := (num*unit + den/2) / den
	return "-m statistic --mode random --probability " + strconv.FormatFloat(float64(k)/unit, 'f', 11, 64) + " "
}

// refusal returns how connections without a ready pod are rejected.
func refusal(protocol string) string {
	if protocol == "tcp" {
		return "tcp-reset"
	}
	return "icmp-port-unreachable"
}

// affinityList returns the name of the kernel's list of clients that stay with a pod. All ports
// share it, so that a client reaches the same pod at each. A name is limited to 199 bytes and is a
// file of /proc/net/xt_recent.
func affinityList(svc *object.Service, t target) string {
	return "BERTH-" + short(svc.Namespace+"/"+svc.Name+"/"+t.pod+"/"+t.at.Addr().String())
}

// leaf returns the name of the chain of a service's port. The names are sorted like the addresses
// in the tree, and chains are written in the order of their names. So the rules that the kernel
// reads at every commit are close together in memory.
func leaf(prefix string, addr netip.Addr, name string) string {
	a := addr.As4()
	return fmt.Sprintf("%s%x%s", prefix, a[:], short(name)[:8]) // 28 characters at most
}

// short returns a hash of 16 letters for use in names.
func short(name string) string {
	h := sha256.Sum256([]byte(name))
	return base32.StdEncoding.EncodeToString(h[:10])
}

// addressLevels returns the prefix lengths by which addresses are looked up: in steps of five bits,
// so that no chain has more than 64 of them.
func (l layout) addressLevels() []int {
	levels := []int{bucketStart}
	for l.services.IsValid() && levels[0]-l.services.Bits() > bucketBits+1 {
		levels = slices.Insert(levels, 0, levels[0]-bucketBits)
	}
	return levels
}
