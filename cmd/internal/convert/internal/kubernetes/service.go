package kubernetes

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// service is a Service with the workloads that it selects.
type service struct {
	*draft.Object
	selects []*workload
	ports   []servicePort
}

type servicePort struct {
	node            *input.Node
	label, protocol string
	number          int
}

func (c *converter) declareService(m *manifest) {
	spec := m.Get("spec")
	if len(spec.Get("selector").Entries()) == 0 && spec.Get("type").Peek() != "ExternalName" {
		m.leftOut = true
		c.Lost(nil, m.Node, "%s has no selector. If it stands for a host outside the cluster, declare a service of type external.", m)
		return
	}
	s := &service{Object: c.declare(object.KindService, m), selects: c.selected(m.namespace, spec.Get("selector"))}
	var names draft.Names
	for _, n := range spec.Get("ports").Items() {
		if number, ok := n.Get("port").Int(); ok {
			protocol := protocolOf(n)
			s.ports = append(s.ports, servicePort{n, names.TakePort(n.Get("name").Text(), number, protocol), protocol, number})
		}
	}
	if c.services[m.id] = s; len(s.selects) > 0 {
		s.selects[0].services = append(s.selects[0].services, s)
	}
}

// port returns the expression for a port of the service that a backend names by name or number.
func (s *service) port(ref *input.Node) draft.Expr {
	if ref.Text() == "" {
		return nil
	}
	if s != nil {
		if i := slices.IndexFunc(s.ports, func(p servicePort) bool {
			return p.protocol == "tcp" && (p.node.Get("name").Peek() == ref.Peek() || strconv.Itoa(p.number) == ref.Peek())
		}); i >= 0 {
			return draft.Literal(s.ports[i].label)
		}
	}
	return intOrString(ref)
}

func (c *converter) service(m *manifest) {
	s, spec := c.services[m.id], m.Get("spec")
	if len(s.selects) == 0 {
		c.Place(s.Object)
	}
	spec.Ignore("clusterIPs", "ipFamilies", "healthCheckNodePort", "allocateLoadBalancerNodePorts", "trafficDistribution")
	if policy := spec.Get("externalTrafficPolicy"); policy != nil && !policy.OneOf("Cluster") {
		c.Lost(s.Block, policy, "Connections may pass another node, so the pods cannot rely on seeing the addresses of their clients.")
	}
	spec.Get("ipFamilyPolicy").OneOf("SingleStack", "PreferDualStack")
	spec.Get("internalTrafficPolicy").OneOf("Cluster")
	kind := spec.Get("type")
	switch kind.OneOf("ClusterIP"); {
	case kind.OneOf("ExternalName"):
		s.Set("type", draft.Text("external")).Set("external_name", draft.Literal(spec.Get("externalName").Text()))
		spec.Ignore("selector", "ports", "sessionAffinity")
		return
	case spec.Get("clusterIP").OneOf("None"):
		s.Set("type", draft.Text("headless"))
	case kind.OneOf("NodePort"):
		s.Set("type", draft.Text("node_port"))
	case kind.OneOf("LoadBalancer"):
		c.loadBalancer(m, s)
	}
	spec.Ignore("clusterIP") // an address of Kubernetes' range
	s.Set("selector", c.selector(m.namespace, spec.Get("selector")))
	if member := spec.Get("selector", "statefulset.kubernetes.io/pod-name"); member != nil {
		c.Lost(s.Block, member, "Members have no label with their name. Connect to MEMBER.SERVICE instead.")
	}
	unready := m.Get("metadata", "annotations", "service.alpha.kubernetes.io/tolerate-unready-endpoints").True()
	s.SetIf("include_unready", spec.Get("publishNotReadyAddresses").True() || unready)
	if spec.Get("sessionAffinity").OneOf("None", "ClientIP") && spec.Get("sessionAffinity").Peek() == "ClientIP" {
		s.Set("affinity", draft.Text("client_ip")).Set("affinity_timeout", seconds(spec.Get("sessionAffinityConfig", "clientIP", "timeoutSeconds").IntOr(10800), 10800))
	}
	for _, p := range s.ports {
		b := draft.SetPort(s.Add("port", p.label), draft.Int(p.number), p.protocol)
		if target := p.node.Get("targetPort"); !target.OneOf(strconv.Itoa(p.number), "0") {
			b.Set("target", intOrString(target))
		}
		if nodePort := p.node.Get("nodePort").IntOr(0); kind.Peek() == "NodePort" {
			b.SetInt("node_port", nodePort, 0)
		}
		p.node.Ignore("appProtocol")
	}
}

// publicPort is a port of the ingress nodes.
type publicPort struct {
	protocol string
	number   int
}

// internalBalancer matches the settings that keep a load balancer off the Internet.
var internalBalancer = regexp.MustCompile(`(?i)load-?balancer-(internal|private)\S*=(true|0\.0\.0\.0/0)|load-?balancer\S*=(internal|private|intranet)|tailscale|(load-?balancer-?ips?|lb-ipam-ips)=(10\.|192\.168\.|172\.(1[6-9]|2\d|3[01])\.)`)

// loadBalancer forwards the ports of a LoadBalancer service from the ingress nodes. Kubernetes gives each
// such service an address of its own, while all ingresses share one, so a port may be taken.
func (c *converter) loadBalancer(m *manifest, s *service) {
	spec := m.Get("spec")
	o := c.Declare(object.KindIngress, m.namespace, m.name+"-public")
	allow := draft.Strings(append(spec.Get("loadBalancerSourceRanges").Texts(), commaList(m.Get("metadata", "annotations", "service.beta.kubernetes.io/load-balancer-source-ranges"))...))
	for _, a := range append(slices.Clone(m.Get("metadata", "annotations").Entries()), spec.Get("loadBalancerClass"), spec.Get("loadBalancerIP")) {
		if a != nil && len(allow) == 0 && internalBalancer.MatchString(a.Key+"="+a.Peek()) {
			allow = draft.PrivateRanges
			c.Check(o.Block, a, "The load balancer was internal, so only private addresses are allowed. Narrow the list to your network.")
		}
	}
	o.Set("allow", allow)
	forwarded := false
	for _, p := range s.ports {
		switch at := (publicPort{p.protocol, p.number}); {
		case at == publicPort{"tcp", 80} && !c.published[at]:
			o.Add("path", "/").Set("service", s.Ref("name")).Set("port", draft.Literal(p.label))
			c.published[at], forwarded = true, true
		case at != publicPort{"tcp", 443} && p.protocol != "sctp" && !c.published[at] && !draft.IsReservedPort(p.number):
			b := draft.SetPort(o.Add("port", p.label), draft.Int(p.number), p.protocol).Set("service", s.Ref("name"))
			if c.published[at], forwarded = true, true; len(s.ports) > 1 {
				b.Set("target", draft.Literal(p.label))
			}
		case len(allow) > 0:
			c.Lost(s.Block, p.node.Get("port"), "Port %d of the ingress nodes is taken. It is not published, because a node port cannot restrict its clients.", p.number)
		default:
			s.Set("type", draft.Text("node_port"))
			c.Differs(s.Block, p.node, "Port %d of the ingress nodes is taken, so it is published as a node port. Point your load balancer to that.", p.number)
		}
	}
	if forwarded {
		c.Place(o)
		c.Check(o.Block, cmp.Or(spec.Get("loadBalancerIP"), spec.Get("type")), "The ingress nodes take the place of the load balancer. Point its address or DNS name to them.")
	}
	spec.Ignore("loadBalancerIP", "loadBalancerClass")
}
