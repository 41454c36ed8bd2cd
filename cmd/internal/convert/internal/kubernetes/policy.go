package kubernetes

import (
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// networkPolicy translates a NetworkPolicy. What has no equivalent is denied, never allowed.
func (c *converter) networkPolicy(m *manifest) {
	spec := m.Get("spec")
	directions := []string{"ingress"}
	if len(spec.Get("egress").Items()) > 0 {
		directions = append(directions, "egress")
	}
	if types := spec.Get("policyTypes").Texts(); len(types) > 0 {
		directions = strings.Fields(strings.ToLower(strings.Join(types, " ")))
	}
	selectors, ok := alternatives(spec.Get("podSelector"))
	if !ok {
		o := c.Place(c.declare(object.KindNetworkPolicy, m))
		o.Set("selector", stringMap(spec.Get("podSelector", "matchLabels"))).Set("isolate", draft.Strings(directions))
		c.Lost(o.Block, spec, "Berth selects only by the values of labels. This policy isolates more pods than before, and allows nothing; write its selector and rules by hand.")
		return
	}
	for _, selector := range selectors {
		o := c.Place(c.declare(object.KindNetworkPolicy, m))
		if o.Set("selector", selector); spec.Get("podSelector", "matchExpressions") == nil {
			o.Set("selector", c.selector(m.namespace, spec.Get("podSelector", "matchLabels")))
		}
		o.Set("isolate", draft.Strings(directions))
		for _, side := range [][2]string{{"ingress", "from"}, {"egress", "to"}} {
			if !slices.Contains(directions, side[0]) { // Kubernetes ignores these rules
				spec.Ignore(side[0])
				continue
			}
			for _, rule := range spec.Get(side[0]).Items() {
				c.policyRule(o, &draft.Block{Type: side[0]}, side[1], rule)
			}
		}
	}
}

func (c *converter) policyRule(policy *draft.Object, b *draft.Block, peerType string, rule *input.Node) {
	peers, translated := rule.Get(peerType).Items(), 0
	for _, n := range peers {
		blocks := c.peers(policy, peerType, n)
		if translated += len(blocks); len(blocks) == 0 {
			c.Lost(policy.Block, n, "The peer is left out, so its connections are denied: Berth selects only by the values of labels.")
		}
		b.Append(blocks...)
	}
	if len(peers) > 0 && translated == 0 { // a rule without peers would allow everyone
		rule.Done()
		return
	}
	for _, n := range rule.Get("ports").Items() {
		port := b.Add("port", "")
		if n.Get("port") == nil {
			draft.SetPort(port, draft.Int(1), protocolOf(n)).Set("to", draft.Int(65535))
		} else {
			draft.SetPort(port, intOrString(n.Get("port")), protocolOf(n)).SetInt("to", n.Get("endPort").IntOr(0), 0)
		}
	}
	if len(rule.Unread()) > 0 { // a misspelt key may have been a restriction
		c.Lost(policy.Block, rule, "The rule is left out, because it has the unknown key %s.", rule.Unread()[0].Path())
		return
	}
	policy.Append(b)
}

// peers returns the blocks for one peer of a rule.
func (c *converter) peers(policy *draft.Object, peerType string, n *input.Node) []*draft.Block {
	if ip := n.Get("ipBlock"); ip != nil {
		if strings.Contains(ip.Get("cidr").Peek(), ":") { // pods have no IPv6 addresses
			return nil
		}
		return []*draft.Block{(&draft.Block{Type: peerType}).Set("cidr", draft.Literal(ip.Get("cidr").Text())).Set("except", draft.Strings(ip.Get("except").Texts()))}
	}
	pods, _ := alternatives(n.Get("podSelector"))
	namespaces, _ := alternatives(n.Get("namespaceSelector"))
	var out []*draft.Block
	for _, labels := range pods {
		for _, namespace := range namespaces {
			b := (&draft.Block{Type: peerType}).Set("selector", labels)
			switch named := slices.IndexFunc(namespace, func(p draft.Pair) bool { return p.Key == namespaceNameLabel }); {
			case n.Get("namespaceSelector") == nil && len(labels) == 0:
				b.Set("namespaces", draft.Strings([]string{policy.Namespace}))
			case n.Get("namespaceSelector") == nil:
			case len(namespace) == 0 && len(labels) == 0:
				b.Set("cidr", c.allPods().Ref())
			case len(namespace) == 0:
				b.Set("namespaces", draft.Strings(c.allNamespaces()))
				c.Differs(b, n, "Berth cannot select pods in all namespaces. Add the other namespaces in which they run.")
			case named >= 0:
				b.Set("namespaces", draft.List{namespace[named].Value}).Set("namespace_selector", slices.Delete(slices.Clone(namespace), named, named+1))
			default:
				b.Set("namespace_selector", namespace)
			}
			out = append(out, b)
		}
	}
	if peerType == "from" && len(out) > 0 && namesController(n) {
		nodes := (&draft.Block{Type: peerType}).Set("nodes", draft.True)
		c.Check(nodes, n, "The peer seems to be an ingress controller. In Berth, the requests of an ingress come from the nodes.")
		out = append(out, nodes)
	}
	return out
}

func namesController(peer *input.Node) (found bool) {
	peer.Walk(func(n *input.Node) {
		found = found || strings.Contains(n.Peek(), "ingress") || strings.Contains(n.Peek(), "traefik")
	})
	return found
}

// allPods returns the variable with the addresses of all pods.
func (c *converter) allPods() *draft.Variable {
	if c.podRange == nil {
		c.podRange = c.Variable("pod_range", draft.String, draft.Text(object.PodsDefault))
	}
	return c.podRange
}

func (c *converter) allNamespaces() []string {
	found := map[string]bool{c.Namespace: true}
	for _, w := range c.workloads {
		found[w.namespace] = true
	}
	return slices.Sorted(maps.Keys(found))
}
