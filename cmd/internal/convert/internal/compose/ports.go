package compose

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// port is a port on which a pod listens.
type port struct {
	label, protocol string
	number          int
	published       bool
}

// maxPorts bounds what ranges of ports are expanded to.
const maxPorts = 256

func (p *pod) hasPort(number int, protocol string) bool {
	return slices.ContainsFunc(p.ports, func(x port) bool { return x.number == number && x.protocol == protocol })
}

// portName returns a name for a port whose number is private, and "" for other ports.
func (p *pod) portName(number int) string {
	if p.privateWords.Find(strconv.Itoa(number)) != nil {
		return "port"
	}
	return ""
}

func (p *pod) addPort(s *service, number int, protocol string, published bool) *draft.Block {
	x := port{p.portNames.TakePort(p.portName(number), number, protocol), protocol, number, published}
	p.ports = append(p.ports, x)
	return draft.SetPort(s.block.Add("port", x.label), draft.Int(number), protocol)
}

func (p *pod) containerPorts(s *service) {
	ports := s.Get("ports")
	if len(ports.Items()) > maxPorts {
		p.Lost(s.block, ports, "The service has more than %d ports, so none is published. Use host_network = true for large ranges.", maxPorts)
		ports = nil
	}
	taken := map[string]string{} // the address of each port of the host
	isIPv6 := func(n *input.Node) bool { return strings.Contains(n.Get("host_ip").Peek(), ":") }
	ipv4 := slices.DeleteFunc(slices.Clone(ports.Items()), isIPv6)
	ipv6 := slices.DeleteFunc(slices.Clone(ports.Items()), func(n *input.Node) bool { return !isIPv6(n) })
	for _, n := range slices.Concat(ipv4, ipv6) {
		number, ok := n.Get("target").Int()
		protocol, published, ip := cmp.Or(n.Get("protocol").Text(), "tcp"), n.Get("published"), p.hostAddress(s.Node, n)
		n.Ignore("mode", "name", "app_protocol", "published")
		hostPort := p.hostPort(n)
		if isEveryAddress(ip) {
			ip = ""
		}
		switch bound, again := taken[published.Peek()+protocol]; {
		case !ok || again && bound == ip: // it is listed for IPv4 and for IPv6
			continue
		case p.main.Get("network_mode").Peek() == "host": // Docker ignores the mapping too
			hostPort = nil
		case again || strings.Contains(ip, ":"):
			hostPort = nil
			p.Differs(s.block, n, "Port %d is not published on this address: a port of a node is bound to one IPv4 address, or to all.", number)
		case hostPort == nil:
			p.Differs(s.block, n, "Port %d had no fixed port of the host, so it is not published. Reach it with berth port-forward, or add host_port.", number)
		}
		if hostPort == nil {
			if !p.hasPort(number, protocol) {
				p.addPort(s, number, protocol, false)
			}
			continue
		}
		taken[published.Peek()+protocol] = ip
		b := p.addPort(s, number, protocol, true).Set("host_port", hostPort).Set("host_address", draft.Literal(ip))
		if ip != "" {
			p.Check(b, n, "The port is bound to this address on the pod's node. With several nodes, add a constraint for the right one.")
		}
		if protocol == "tcp" && (published.Peek() == "80" || published.Peek() == "443") {
			p.Check(b, n, "Ingress nodes use port %s themselves. If yours do, replace host_port with an ingress.", published.Peek())
		} else if !p.single() {
			p.Check(b, n, "Each replica needs a node of its own for this port. To balance them, replace host_port with an ingress.")
		}
	}
	for _, n := range s.Get("expose").Items() {
		text, protocol, _ := strings.Cut(p.known(n).Text(), "/")
		if number, err := strconv.Atoi(text); err == nil && !p.hasPort(number, cmp.Or(protocol, "tcp")) {
			p.addPort(s, number, cmp.Or(protocol, "tcp"), false)
		}
	}
	s.Ignore("expose") // it is only documentation: every port is reachable
}

// hostPort returns the port of the host in a mapping, as a variable if it is one. It is nil if Docker would
// choose it.
func (p *pod) hostPort(n *input.Node) draft.Expr {
	published := n.Get("published")
	if p.templates[published] != nil {
		return p.number(published)
	}
	number, err := strconv.Atoi(published.Peek())
	if err != nil || number == 0 {
		return nil
	}
	t := p.templates[n]
	for i, x := range t {
		value, _ := x.evaluate(p.lookup)
		if x.name != "" && value == published.Peek() && i+1 < len(t) && strings.HasPrefix(t[i+1].literal, ":") && (i == 0 || strings.HasSuffix(t[i-1].literal, ":")) {
			p.kept[n] = len(t.names()) == 1
			code, _ := p.code(x, n, draft.Number)
			return code
		}
	}
	return draft.Int(number)
}
