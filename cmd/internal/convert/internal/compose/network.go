package compose

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// declareService gives the pod its names. As under Docker, they work on every port, whatever its health.
func (p *pod) declareService() {
	o := p.object
	if o.Kind == object.KindJob || p.main.Get("network_mode").Peek() == "none" {
		return
	}
	for _, m := range p.members {
		if m.Key != o.Name {
			p.aliases = append(p.aliases, alias{name: m.Key})
		}
	}
	p.service = p.Declare(object.KindService, p.Namespace, o.Name)
}

func (p *pod) translateService() {
	if p.address != nil {
		p.Differs(p.block, p.address, "Pods have no fixed addresses. In env, this one is replaced by the address of the service; replace it in files yourself.")
		p.address.Done()
	}
	s := p.service
	if s == nil {
		return
	}
	s.Set("enabled", p.enabled(p.main))
	onHost := p.main.Get("network_mode").Peek() == "host"
	if onHost {
		s.Set("type", draft.Text("headless"))
	}
	s.Set("selector", draft.Map{{Key: "app", Value: draft.Literal(p.object.Name)}})
	s.SetIf("all_ports", !onHost).Set("include_unready", draft.True)
	var aliases draft.List
	for _, a := range p.aliases {
		switch name := draft.Literal(a.name); {
		case strings.EqualFold(a.name, s.Name):
		case a.node != nil:
			aliases = append(aliases, p.text(a.node))
		default:
			aliases = append(aliases, name)
		}
	}
	s.Set("aliases", aliases)
	if !p.single() && p.replicas() != nil {
		advice := "To reach a single replica, use %[1]s-0.%[1]s in place of the name of its container."
		if p.stateless {
			advice = "If clients need each address, add a headless service."
		}
		p.Differs(s.Block, p.replicas(), "The host name %[1]s resolves to one address that balances over the replicas, whereas Docker returned the address of each. "+advice, s.Name)
	}
	p.Place(s)
}

// servicePort adds a port to the pod's service, unless it has it, and returns its name.
func (p *pod) servicePort(number int, protocol string) draft.Text {
	at := port{number: number, protocol: protocol}
	if p.servicePorts[at] == "" {
		if p.servicePorts == nil {
			p.servicePorts = map[port]string{}
		}
		p.servicePorts[at] = p.servicePortNames.TakePort(p.portName(number), number, protocol)
		draft.SetPort(p.service.Add("port", p.servicePorts[at]), draft.Int(number), protocol)
	}
	return draft.Literal(p.servicePorts[at])
}

// networks returns the networks of Docker that the pod is in.
func (p *pod) networks() []string {
	var out []string
	for _, n := range p.main.Get("networks").Entries() {
		out = append(out, n.Key)
	}
	if mode := p.main.Get("network_mode").Peek(); len(out) == 0 && mode != "none" && mode != "host" {
		return []string{"default"}
	}
	return out
}

func networkLabel(network string) string { return "network/" + draft.Name(network) }

func (c *converter) internal(network string) bool {
	return c.declared("networks", network).Get("internal").True()
}

// segmented reports whether the networks keep any service from reaching another, or the Internet.
func (c *converter) segmented() bool {
	if c.segments == nil {
		c.segments = new(bool)
		members, all := map[string]int{}, 0
		for _, p := range c.pods {
			for _, network := range p.networks() {
				members[network]++
				*c.segments = c.internal(network) || *c.segments
			}
			if len(p.networks()) > 0 {
				all++
			}
		}
		common := all == 0
		for _, count := range members {
			common = common || count == all
		}
		*c.segments = *c.segments || !common
	}
	return *c.segments
}

// networkPolicies lets only the pods of a network reach each other, as in Docker.
func (c *converter) networkPolicies() {
	seen := map[string]bool{}
	selector := func(network string) draft.Map {
		return draft.Map{{Key: networkLabel(network), Value: draft.Text("true")}}
	}
	for _, p := range c.pods {
		for _, network := range p.networks() {
			if !seen[network] {
				seen[network] = true
				c.networkSettings(c.declared("networks", network))
				if c.segmented() {
					o := c.Place(c.Declare(object.KindNetworkPolicy, c.Namespace, network))
					o.Set("selector", selector(network)).Add("ingress", "").Add("from", "").Set("selector", selector(network))
				}
			}
		}
	}
	for _, p := range c.pods {
		none := p.main.Get("network_mode").Peek() == "none"
		rules := p.publicRules()
		if networks := p.networks(); len(networks) > 0 && !slices.ContainsFunc(networks, func(n string) bool { return !c.internal(n) }) {
			egress := &draft.Block{Type: "egress"}
			for _, network := range networks {
				egress.Add("to", "").Set("selector", selector(network))
			}
			rules = append(rules, egress)
		}
		if none || c.segmented() && len(rules) > 0 {
			o := c.Place(c.Declare(object.KindNetworkPolicy, c.Namespace, p.object.Name))
			o.Set("selector", draft.Map{{Key: "app", Value: draft.Literal(p.object.Name)}})
			if none {
				p.block.Set("labels", draft.Map{{Key: "app", Value: draft.Literal(p.object.Name)}})
				o.Set("isolate", draft.Strings([]string{"ingress", "egress"}))
			} else {
				o.Append(rules...)
			}
		}
	}
}

// publicRules allows the connections that come from outside the project.
func (p *pod) publicRules() []*draft.Block {
	var rules []*draft.Block
	public := &draft.Block{Type: "ingress"}
	for i, x := range p.ports {
		if x.published && !slices.ContainsFunc(p.ports[:i], func(y port) bool { return y.published && y.number == x.number && y.protocol == x.protocol }) {
			draft.SetPort(public.Add("port", ""), draft.Int(x.number), x.protocol)
			rules = []*draft.Block{public}
		}
	}
	if p.routed() {
		ingress := &draft.Block{Type: "ingress"}
		ingress.Add("from", "").Set("nodes", draft.True)
		rules = append(rules, ingress)
	}
	return rules
}

func (c *converter) networkSettings(n *input.Node) {
	if n.Get("external").True() {
		c.Differs(nil, n, "The network %s is shared with other projects. Pods of other namespaces reach these services as NAME.%s.", n.Key, c.Namespace)
	}
	n.Get("driver").OneOf("bridge", "overlay")
	n.Get("enable_ipv6").OneOf("false")
	n.Get("enable_ipv4").OneOf("true")
	n.Get("ipam", "driver").OneOf("default")
	if ranges := n.Get("ipam", "config"); ranges != nil {
		c.Lost(nil, ranges, "Pods get their addresses from the cluster's range. Change the settings that name this one, such as trusted proxies.")
	}
	n.Ignore("attachable")
	n.Get("driver_opts").Ignore("com.docker.network.bridge.name", "com.docker.network.driver.mtu")
}
