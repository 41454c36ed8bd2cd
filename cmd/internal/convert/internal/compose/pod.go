package compose

import (
	"regexp"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// pod is a workload: one service, and those that share its network.
type pod struct {
	*converter
	main    *service
	members []*service
	object  *draft.Object
	block   *draft.Block

	stateless bool // neither its mounts nor its images have data

	dependsOn        []*pod
	aliases          []alias
	address          *input.Node // its fixed address in Docker's network
	service          *draft.Object
	servicePorts     map[port]string
	servicePortNames draft.Names
	labelTree        *labelTree  // its labels for Traefik
	lostRule         *input.Node // a rule with middlewares that is not translated

	portNames, volumeNames draft.Names
	ports                  []port
	volumeBlocks           []*draft.Block
	volumeOf               map[string]*draft.Block
	startTime              time.Duration // how long a start may take
}

func (p *pod) translate() {
	o := p.object
	if replicas := p.number(p.replicas()); replicas != draft.Int(1) && o.Kind != object.KindDaemonSet {
		o.Set("replicas", replicas)
	}
	if o.Kind != object.KindJob {
		o.In("update")
	}
	p.block = o.Add("pod", "")
	p.block.Set("labels", p.labels())
	p.settings()
	var names draft.Names
	for _, m := range p.members {
		m.block = p.block.Add("container", names.Take(draft.Name(m.Key)))
		p.container(m)
	}
	p.block.Append(p.volumeBlocks...)
	p.reportMovingPorts()
	p.restarts()
	p.updates()
	p.Place(o)
	p.translateService()
}

func onlyDigits(s string) string {
	if strings.Trim(s, "0123456789") != "" {
		return ""
	}
	return s
}

// labels returns the labels by which the pod's service and the network policies select it.
func (p *pod) labels() draft.Map {
	var out draft.Map
	if p.service != nil || p.segmented() {
		out = draft.Map{{Key: "app", Value: draft.Literal(p.object.Name)}}
	}
	if p.segmented() {
		for _, network := range p.networks() {
			out = out.With(networkLabel(network), draft.Text("true"))
		}
	}
	return out
}

// settings translates what belongs to the pod rather than to its containers.
func (p *pod) settings() {
	b, s := p.block, p.main
	mode := s.Get("network_mode")
	b.SetIf("host_network", mode.OneOf("host")).SetIf("host_pid", s.Get("pid").OneOf("host"))
	if mode.OneOf("bridge", "default", "none"); strings.HasPrefix(mode.Peek(), "service:") {
		p.Lost(b, mode, "The service has a network of its own: only services that always run together can share a pod. Replace localhost with the other's name.")
	}
	if hostname := p.text(s.Get("hostname")); hostname != "" && mode.Peek() != "host" {
		if domain := p.text(s.Get("domainname")); domain != "" {
			hostname += "." + domain
		}
		b.Set("hostname", hostname)
	}
	var sysctls, annotations draft.Map
	var groups draft.List
	for _, m := range p.members {
		b.Set("grace", p.duration(m.Get("stop_grace_period")))
		for _, n := range m.Get("sysctls").Entries() {
			sysctls = append(sysctls, draft.Pair{Key: n.Key, Value: p.text(n)})
		}
		for _, n := range m.Get("group_add").Items() {
			if id := p.number(n); id != nil {
				groups = append(groups, id)
			}
		}
		annotations = append(annotations, p.annotations(m)...)
		m.Ignore("attach", "profiles")
		m.Get("deploy").Ignore("endpoint_mode")
	}
	b.Set("sysctls", sysctls).Set("groups", groups).Set("annotations", annotations)
	p.placement()
}

// proxyLabel matches the labels by which a reverse proxy that watches Docker is configured.
var proxyLabel = regexp.MustCompile(`^(caddy|caddy_\d+)(\.|$)`)

// annotations returns the labels of a service. They are free-form, unlike those of a pod.
func (p *pod) annotations(s *service) draft.Map {
	var out draft.Map
	for _, labels := range []*input.Node{s.Get("labels"), s.Get("deploy", "labels"), s.Get("annotations")} {
		for _, n := range labels.Entries() {
			switch {
			case strings.HasPrefix(n.Key, traefikPrefix):
			case proxyLabel.MatchString(n.Key):
				p.Lost(p.block, n, "The label %s configures a proxy through Docker's API. Declare an ingress instead.", n.Key)
			default:
				out = append(out, draft.Pair{Key: n.Key, Value: p.text(n)})
			}
		}
	}
	return out
}

var swarmConstraint = regexp.MustCompile(`^\s*node\.(hostname|platform\.arch|labels\.\S+?)\s*(==|!=)\s*(\S+)\s*$`)

func (p *pod) placement() {
	var needs draft.Map
	constrain := func(attribute, operator, value string) {
		b := p.block.Add("constraint", "").Set("attribute", draft.Literal(attribute))
		if operator == "!=" {
			b.Set("operator", draft.Text(operator))
		} else {
			needs = needs.With(attribute, draft.Literal(value))
		}
		b.Set("value", draft.Literal(value))
	}
	if platform := strings.Split(p.known(p.main.Get("platform")).Text(), "/"); len(platform) > 1 {
		constrain("arch", "==", strings.NewReplacer("x86_64", "amd64", "aarch64", "arm64").Replace(platform[1]))
	}
	placement := p.main.Get("deploy", "placement")
	for _, n := range placement.Get("constraints").Items() {
		if m := swarmConstraint.FindStringSubmatch(n.Peek()); m != nil {
			n.Done()
			constrain(strings.NewReplacer("hostname", "node", "platform.", "", "labels.", "").Replace(m[1]), m[2], m[3])
		} else if strings.Contains(n.Peek(), "node.role") || strings.Contains(n.Peek(), "node.platform.os") {
			p.Info(p.block, n, "The constraint is left out: all nodes of Berth are workers that run Linux.")
		}
	}
	p.NeedPods(p.replicas().IntOr(1), needs)
}

// duration reads a duration. It is empty for none.
func (c *converter) duration(n *input.Node) draft.Text {
	if d, ok := c.readDuration(n); ok {
		return c.hideComputed(n, draft.Duration(d))
	}
	return ""
}

func (c *converter) readDuration(n *input.Node) (time.Duration, bool) {
	var d object.Duration
	if c.known(n) == nil || d.UnmarshalText([]byte(n.Peek())) != nil {
		return 0, false
	}
	n.Done()
	return d.D(), true
}
