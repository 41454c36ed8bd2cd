package object

import (
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"
)

// IngressPort forwards a TCP or UDP port of the ingress nodes to a service.
type IngressPort struct {
	Name     string  `json:"name" hcl:"name,label" doc:"Name of the port, which appears in metrics."`
	Port     int     `json:"port" hcl:"port,required" doc:"Port to open on the ingress nodes, from 1 to 65535. A port outside the network's node_ports needs a grant with host = true."`
	Protocol string  `json:"protocol" hcl:"protocol" default:"tcp" enum:"tcp,udp" doc:"Transport protocol."`
	Service  string  `json:"service" hcl:"service,required" doc:"Name of the service that receives the traffic, in the same namespace."`
	Target   PortRef `json:"target,omitempty" hcl:"target" doc:"Name or number of the service port. Default: the service's only port with this protocol."`
}

// Claim returns the port as NodePortClaim writes it.
func (p *IngressPort) Claim() string { return NodePortClaim(p.Protocol, p.Port) }

// Destination returns the service port to which the port leads, for an ingress in a namespace.
func (p *IngressPort) Destination(namespace string) Destination {
	return Destination{Path: p.path() + ".service", Service: Ref{Kind: KindService, Namespace: namespace, Name: p.Service}, Port: p.Target, Protocol: p.Protocol}
}

func (p *IngressPort) path() string { return fmt.Sprintf("port[%q]", p.Name) }

func (p *IngressPort) check(c *checker, at *step) {
	c.port(p.Port, at.to("port"))
	c.portRef(p.Target, at.to("target"))
}

// checkPorts refuses duplicate ports, and settings that would seem to apply to ports but do not.
func (i *IngressSpec) checkPorts(c *checker, at *step) {
	if len(i.Ports) == 0 {
		return
	}
	seen, tcp := map[string]string{}, false
	for _, p := range i.Ports {
		if first, ok := seen[p.Claim()]; ok && p.Port != 0 {
			c.fail(at.port(p.Name).to("port"), "Port used twice", "The block port %q already forwards %s port %d.", first, p.Protocol, p.Port)
		}
		seen[p.Claim()], tcp = p.Name, tcp || p.Protocol != "udp"
	}
	for _, x := range []struct {
		name string
		set  bool
	}{
		{"tls", i.TLS != nil}, {"basic_auth", i.BasicAuth != nil}, {"rate_limit", i.RateLimit != nil}, {"cors", i.CORS != nil},
		{"headers", i.Headers != nil}, {"body_limit", i.BodyLimit != 0}, {"gzip", i.Gzip}, {"host", i.Host != "" && len(i.Paths) == 0},
		{"error_page", i.ErrorPage != ""},
	} {
		if x.set {
			c.fail(at.to(x.name), "HTTP setting with forwarded ports", "%s applies only to HTTP requests, and the traffic of port blocks would bypass it. Remove it, or move the port blocks to an ingress of their own.", x.name)
		}
	}
	if i.ConnectionLimit != 0 && !tcp && len(i.Paths) == 0 {
		c.fail(at.to("connection_limit"), "No connections to limit", "connection_limit counts HTTP requests and TCP connections, but this ingress has only UDP ports. Remove it.")
	}
}

// HTTPPortsAttribute is the attribute in which a node lists the ports that it uses for HTTP and HTTPS
// if it is an ingress node, with commas between them.
const HTTPPortsAttribute = "http_ports"

// ownPorts are the default ports of Berth's own listeners. A master can share its machine with an ingress node.
var ownPorts = map[string]string{
	"tcp/7400": "the API of the masters", "tcp/7401": "Raft between the masters", "tcp/7410": "the API of the nodes", "udp/8472": "VXLAN between the nodes",
	"udp/51871": "WireGuard between the nodes",
}

// httpPorts returns the ports on which an ingress node serves HTTP and HTTPS.
func httpPorts(n *Node) (claims []string) {
	for port := range strings.SplitSeq(cmp.Or(n.Status.Attributes[HTTPPortsAttribute], "80,443"), ",") {
		claims = append(claims, "tcp/"+port)
	}
	return claims
}

// reservedPorts returns what uses each port that Berth needs on some ingress nodes.
func reservedPorts(nodes []*Node) map[string]string {
	out := map[string]string{}
	addHTTP := func(n *Node, where string) {
		for _, claim := range httpPorts(n) {
			out[claim] = "the HTTP and HTTPS listeners of " + where
		}
	}
	if len(nodes) == 0 {
		addHTTP(&Node{}, "ingress nodes")
	}
	for _, n := range nodes {
		addHTTP(n, "the ingress node "+n.Name)
		if api, err := netip.ParseAddrPort(n.Status.Address); err == nil {
			out[NodePortClaim("tcp", int(api.Port()))] = "the API of node " + n.Name
		}
	}
	return out
}

// NodePorts returns the ports that an object opens on nodes, as NodePortClaim writes them: the ports of an
// ingress, the node ports of a service, or the host ports of a workload. The pods and replica sets of a
// workload have none of their own.
func NodePorts(o Object) []string {
	var out []string
	switch o := o.(type) {
	case nil:
	case *Ingress:
		for _, p := range o.Spec.Ports {
			out = append(out, p.Claim())
		}
	case *Service:
		out = slices.DeleteFunc(o.Spec.Claims(), func(claim string) bool { return claim == o.Spec.Address })
	default:
		t := TemplateOf(o)
		if t == nil || o.Head().Owner.Kind.Owns() == o.Ref().Kind {
			return nil
		}
		for _, list := range [][]Container{t.Init, t.Containers} {
			for i := range list {
				for j := range list[i].Ports {
					if p := &list[i].Ports[j]; t.HostPort(p) != 0 {
						out = append(out, NodePortClaim(cmp.Or(p.Protocol, "tcp"), t.HostPort(p)))
					}
				}
			}
		}
	}
	return out
}

// forwardedPort is a port block with its ingress.
type forwardedPort struct {
	ingress *Ingress
	port    *IngressPort
}

// portCheck collects the conflicts of forwarded ports.
type portCheck struct {
	changed  func(Ref) bool
	ports    map[string][]forwardedPort // by claim
	services map[string]Object          // by their node ports
	apis     map[string]string          // the ports of the nodes' own APIs
	site     *Ingress                   // one that needs the HTTP and HTTPS ports, if possible an unchanged one
	found    []Conflict
}

// IngressPortConflicts returns the conflicts between the ingresses, node ports and host ports that need the same port of a
// node, as far as a changed object takes part. all yields the objects of a kind, and pods with their
// templates. An object counts as changed if ClaimsNodePorts holds for its change.
func IngressPortConflicts(all func(Kind) iter.Seq[Object], changed func(Ref) bool) []Conflict {
	c := &portCheck{changed: changed, ports: map[string][]forwardedPort{}, services: map[string]Object{}, apis: map[string]string{}}
	var forwarded []forwardedPort
	for o := range all(KindIngress) {
		in := o.(*Ingress)
		if len(in.Spec.Paths) > 0 && (c.site == nil || changed(c.site.Ref())) {
			c.site = in
		}
		for i := range in.Spec.Ports {
			x := forwardedPort{in, &in.Spec.Ports[i]}
			c.add(x.port.Claim(), in, x.port.path()+".port", "a port of "+claimant(in), nil)
			c.ports[x.port.Claim()], forwarded = append(c.ports[x.port.Claim()], x), append(forwarded, x)
		}
	}
	var nodes []*Node
	for o := range all(KindNode) {
		n := o.(*Node)
		if api, err := netip.ParseAddrPort(n.Status.Address); err == nil {
			c.apis[NodePortClaim("tcp", int(api.Port()))] = "the API of node " + n.Name
		}
		if n.ServesIngress() {
			nodes = append(nodes, n)
		}
	}
	reserved := reservedPorts(nodes)
	for _, x := range forwarded {
		if use := cmp.Or(reserved[x.port.Claim()], ownPorts[x.port.Claim()]); use != "" && changed(x.ingress.Ref()) {
			c.refuse(x, "reserved for "+use)
		}
	}
	for o := range all(KindService) {
		for _, claim := range NodePorts(o) {
			c.add(claim, o, "", "a node port of "+claimant(o), nil)
			c.services[claim] = o
		}
	}
	for _, k := range Workloads() {
		for o := range all(k) {
			c.addHostPorts(o, nodes)
		}
	}
	return c.found
}

// addHostPorts checks the host ports of a workload whose pods can run on one of the ingress nodes.
func (c *portCheck) addHostPorts(o Object, nodes []*Node) {
	for _, claim := range NodePorts(o) {
		if service := c.services[claim]; service != nil {
			c.contest(fmt.Sprintf("The port %s is a node port of %s, and also a host port of %s. Choose another port for one of them.", claim, claimant(service), claimant(o)), o, service)
		}
		if use := c.apis[claim]; use != "" {
			c.contest(fmt.Sprintf("The port %s is reserved for %s, and is also a host port of %s. Choose another host port.", claim, use, claimant(o)), o)
		}
		allowed := TemplateOf(o).NodeFilter(o.Ref().Kind)
		for _, n := range nodes {
			if c.site != nil && slices.Contains(httpPorts(n), claim) && allowed(n) && c.contest(fmt.Sprintf("The port %s of the ingress node %s serves %s, and is also a host port of %s. "+
				"Put the pods behind an ingress, choose another host port, or keep the pods off the ingress nodes with a constraint.", claim, n.Name, claimant(c.site), claimant(o)), o, c.site, n) {
				break
			}
			if len(c.ports[claim]) > 0 && allowed(n) && c.add(claim, o, "", fmt.Sprintf("a host port of %s, whose pods can run on the ingress node %s", claimant(o), n.Name), n) {
				break
			}
		}
	}
}

// contest adds a conflict for the first of its parties that has changed, and reports whether one has.
func (c *portCheck) contest(detail string, parties ...Object) bool {
	i := slices.IndexFunc(parties, func(o Object) bool { return c.changed(o.Ref()) })
	if i >= 0 {
		c.found = append(c.found, Conflict{parties[i].Ref(), "", portTaken, detail})
	}
	return i >= 0
}

// add compares a claim of an object with the ports of other ingresses, and reports whether it found a
// conflict. use describes the claim, and node is where it applies, or nil for everywhere.
func (c *portCheck) add(claim string, o Object, path, use string, node *Node) bool {
	before := len(c.found)
	for _, x := range c.ports[claim] {
		switch {
		case x.ingress.Ref() == o.Ref():
		case c.changed(o.Ref()) && (o.Ref().Kind == KindIngress || !c.changed(x.ingress.Ref())):
			advice := "Choose another port for one of them."
			if node != nil {
				advice = "Choose another port, or keep the pods off the ingress nodes with a constraint."
			}
			c.found = append(c.found, Conflict{o.Ref(), path, portTaken, fmt.Sprintf("The port %s of the ingress nodes is already a port of %s. %s", claim, claimant(x.ingress), advice)})
		case c.changed(x.ingress.Ref()):
			c.refuse(x, use)
		case node != nil && c.changed(node.Ref()):
			c.found = append(c.found, Conflict{node.Ref(), "labels", portTaken, fmt.Sprintf("The port %s is a port of %s, and also %s. Choose another port for one of them, or keep the pods off the node with a constraint.", claim, claimant(x.ingress), use)})
		}
	}
	return len(c.found) > before
}

const portTaken = "Port is taken"

func (c *portCheck) refuse(x forwardedPort, use string) {
	c.found = append(c.found, Conflict{x.ingress.Ref(), x.port.path() + ".port", portTaken, fmt.Sprintf("The port %s of the ingress nodes is already %s. Choose another port.", x.port.Claim(), use)})
}

// BecomesIngressNode reports whether a change gives a node the label of ingress nodes. Either object may be nil.
func BecomesIngressNode(before, after Object) bool {
	was, _ := before.(*Node)
	is, _ := after.(*Node)
	return is != nil && is.ServesIngress() && (was == nil || !was.ServesIngress())
}

// ClaimsNodePorts reports whether a change can lead to a conflict about the ports of nodes. Either object may be nil.
func ClaimsNodePorts(before, after Object) bool {
	servesHTTP := func(o Object) bool { in, ok := o.(*Ingress); return ok && len(in.Spec.Paths) > 0 }
	return len(NodePorts(after)) > 0 || BecomesIngressNode(before, after) || servesHTTP(after) && !servesHTTP(before)
}
