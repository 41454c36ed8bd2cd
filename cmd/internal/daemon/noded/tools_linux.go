package noded

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent"
	"github.com/berthdev/berth/node/ingress"
	"github.com/berthdev/berth/node/proxy"
)

// nodeTools are the parts of a node that apply the cluster's network state.
type nodeTools struct {
	list     []agent.NamedTool
	policies *proxy.Policies
	visited  chan struct{} // from the ingress to the agent
	*entrance
}

// Guard applies the network policies to a pod, and makes its namespace known to the DNS server.
func (t *nodeTools) Guard(id string, pod *object.Pod, address netip.Addr, running bool) error {
	t.clients.Add(id, pod.Namespace, address)
	return t.policies.Guard(id, pod, address, running)
}

// Release implements agent.Guard.
func (t *nodeTools) Release(id string) error {
	t.clients.Remove(id)
	return t.policies.Release(id)
}

// Retain implements agent.Guard.
func (t *nodeTools) Retain(ids []string) error {
	t.clients.Retain(ids)
	return t.policies.Retain(ids)
}

// withHTTPPorts returns the attributes of the node with the ports of its HTTP and HTTPS listeners, which
// the masters keep free of forwarded ports.
func (c *Config) withHTTPPorts(attributes map[string]string) map[string]string {
	var ports []int
	for _, at := range slices.Concat(c.IngressHTTP, c.IngressHTTPS) {
		_, text, _ := net.SplitHostPort(at) // the ingress reports invalid addresses
		if port, err := net.LookupPort("tcp", text); err == nil {
			ports = append(ports, port)
		}
	}
	slices.Sort(ports)
	var list []string
	for _, port := range slices.Compact(ports) {
		list = append(list, strconv.Itoa(port))
	}
	out := map[string]string{object.HTTPPortsAttribute: strings.Join(list, ",")}
	maps.Copy(out, attributes)
	return out
}

// tools opens the services, policies, DNS server and ingress of the node. bridge is the pods'
// bridge, empty with CNI plugins; resolver is the address of the DNS server. The returned function
// closes them; their rules in the kernel stay.
func (c *Config) tools(log *slog.Logger, masters *client.Client, registry *prometheus.Registry, given nodeNetwork, bridge string, resolver netip.Addr, firewall *nodeFirewall, e *entrance) (*nodeTools, func(), error) {
	t := &nodeTools{entrance: e, policies: &proxy.Policies{Logger: log}, visited: make(chan struct{}, 1)}
	var gateway netip.Addr
	if bridge != "" {
		gateway = resolver
	}
	t.list = []agent.NamedTool{
		{Name: "policies", NetworkTool: t.policies}, // before the tools that lead traffic to pods
		{Name: "services", NetworkTool: services{&proxy.Services{Node: c.Name, Bridge: bridge, Range: given.Range, Gateway: gateway, Namespaces: c.sandboxes().NetworkPattern(), Logger: log}}},
	}
	e.cfg.Resolver, e.cfg.Gateway = resolver, gateway
	if err := e.open("access.log", ingress.Config{Listening: firewall.setForwarded, Secrets: masters, Certificates: masters, SelfTest: http.DefaultTransport, Registry: registry, PaceGC: true, Visited: t.visited}); err != nil {
		return nil, nil, err
	}
	t.list = append(t.list, e.tools()...)
	return t, e.close, nil
}

// services makes Ensure of proxy.Services return lasting problems, too, such as a protocol that the
// kernel lacks. They are then reported once, like other errors.
type services struct{ *proxy.Services }

func (s services) Ensure(ctx context.Context) ([]string, error) {
	repaired, err := s.Services.Ensure(ctx)
	for _, p := range s.Problems() {
		err = errors.Join(err, errors.New(p))
	}
	return repaired, err
}

// conntrackFull returns an error if the kernel's table of connections is almost full: it then drops
// the packets of new ones, and another pod would add to that.
func conntrackFull(used, most int, err error) error {
	if err != nil || most == 0 || used < most-most/20 {
		return nil // an unreadable table is not full
	}
	return fmt.Errorf("the kernel tracks %d of at most %d connections, and drops new ones beyond that; raise net.netfilter.nf_conntrack_max, or find out what opens so many", used, most)
}
