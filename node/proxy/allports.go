package proxy

import (
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// otherPorts is the name of all ports that a service with all_ports does not declare. Entries, flows and targets
// have the number 0 for them.
const otherPorts = "*"

// allPorts adds the rules that translate only the address of a connection, whatever its protocol is.
func (l layout) allPorts(p *part, svc *object.Service, eps *object.Endpoints) {
	for _, protocol := range []uint8{unix.IPPROTO_TCP, unix.IPPROTO_UDP} {
		p.flows = append(p.flows, flow{protocol: protocol, addr: p.addr, name: otherPorts, service: svc, eps: eps})
	}
	groups := p.groups(svc, otherPorts, eps)
	if len(groups) == 0 {
		return
	}
	name := fmt.Sprintf("%s/%s:%s", svc.Namespace, svc.Name, otherPorts)
	chain := leaf(prefixPods, p.addr, name)
	p.chains[chain] = l.choose(svc, "", groups)
	p.virtual = append(p.virtual, entry{addr: p.addr, service: svc.Ref(),
		rule: fmt.Sprintf(`-d %s/32 -m comment --comment "%s" -j %s`, p.addr, mark(name), chain)})
}

// anyPort returns the key that stands for the undeclared ports of an address.
func anyPort(at netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(at.Addr(), 0) }

// destination returns the argument of DNAT, which keeps the port of a connection if it is given none.
func (t target) destination() string {
	if t.at.Port() == 0 {
		return t.at.Addr().String()
	}
	return t.at.String()
}
