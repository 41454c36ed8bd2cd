package agent

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/node/internal/avoid"
	"github.com/berthdev/berth/node/internal/fitness"
)

const (
	fitnessPath = "/v1/fitness"
	// comparedPeers limits the nodes that a node with a handicap asks.
	comparedPeers = 4
)

// balancedTool is a NetworkTool that answers the health checks of load balancers.
type balancedTool interface {
	// SetHealthCheck is called before the first Apply.
	SetHealthCheck(healthy func(context.Context) bool)
	// Serving reports whether the node is an ingress node.
	Serving() bool
	// Withdrawn reports whether the node is drained, and another one takes over.
	Withdrawn() bool
	// Resumes reports whether an earlier agent has left its network running.
	Resumes() bool
}

// ingressHealth connects a fitness.Checker to the agent and to other nodes.
type ingressHealth struct {
	a       *Agent
	tool    balancedTool
	started time.Time
	checker fitness.Checker
	client  http.Client
	last    atomic.Pointer[viewFacts]
}

// viewFacts has a view, and the facts that follow from it and from the path tests.
type viewFacts struct {
	fitness.Facts
	view *object.NetworkView
}

// startIngressHealth gives the ingress its health check, if the node has one.
func (a *Agent) startIngressHealth() {
	tool, ok := toolOf[balancedTool](a)
	if !ok || a.cfg.NodeTLS == nil {
		return
	}
	h := &ingressHealth{a: a, tool: tool, started: time.Now()}
	h.checker = fitness.Checker{Facts: h.facts, Ask: h.ask, Log: a.log}
	h.client.Transport = &http.Transport{DialTLSContext: h.dial, IdleConnTimeout: timing.Heartbeat}
	h.last.Store(&viewFacts{})
	a.view.health.Store(h)
	tool.SetHealthCheck(h.healthy)
}

// healthy gives a new agent a moment to get its first view, so that a restart fails no check.
func (h *ingressHealth) healthy(ctx context.Context) bool {
	if v, next := h.a.view.applied.get(); v == nil {
		select {
		case <-next:
		case <-time.After(timing.SecondTry - time.Since(h.started)):
		}
	}
	return h.checker.Healthy(ctx)
}

func (h *ingressHealth) facts() fitness.Facts {
	f := h.last.Load().Facts
	f.Contact = h.a.reports.lastAnswer()
	if f.Contact.Before(h.started) {
		f.Contact = h.started
	}
	applied, _ := h.a.view.applied.get()
	f.Starting = applied == nil
	f.Withdrawn = h.tool.Withdrawn()
	f.Behind = h.a.viewBehind() != ""
	return f
}

// observe records a view, the paths, and the services whose pods are all out of reach.
func (h *ingressHealth) observe(v *object.NetworkView, paths avoid.Paths, stranded []object.Ref) {
	last := h.last.Load()
	f := fitness.Facts{
		Alone: paths.Alone, Isolated: paths.Isolated, Stranded: len(stranded), SiteDown: paths.Alone && leadOnlyTo(v.Ingresses, stranded),
		Peers: last.Peers, Relieved: last.Relieved,
	}
	if last.view == nil || !slices.Equal(last.view.Nodes, v.Nodes) {
		f.Peers, f.Relieved = ingressPeers(v.Nodes, h.a.cfg.Node)
	}
	h.last.Store(&viewFacts{f, v})
	h.checker.Observe()
}

// leadOnlyTo reports whether some ingresses have destinations, and all of them are among some services. A
// site that shows a maintenance page needs none.
func leadOnlyTo(ingresses []*object.Ingress, services []object.Ref) bool {
	found := false
	for _, in := range ingresses {
		if slices.ContainsFunc(in.Spec.Paths, func(p object.IngressPath) bool { return p.Response != nil && p.Path == "/" }) {
			return false
		}
		for _, to := range in.Destinations() {
			if !slices.Contains(services, to.Service) {
				return false
			}
			found = true
		}
	}
	return found
}

// ingressPeers returns the nodes that are most likely to be working ingress nodes, and whether the view shows that one
// is. They are spread over the list, because nodes with similar names tend to fail together.
func ingressPeers(nodes []*object.Node, self string) (names []string, relieved bool) {
	var working, failed, unlabeled []string // a node that was started with --ingress needs no label
	position := 0
	for i, n := range nodes {
		switch {
		case n.Name == self:
			position = i
		case !n.ServesIngress():
			unlabeled = append(unlabeled, n.Name)
		case avoid.Reports(n) && !n.Status.Network.Isolated:
			working = append(working, n.Name)
		default:
			failed = append(failed, n.Name)
		}
	}
	for _, group := range [][]string{working, failed, unlabeled} {
		count := min(len(group), comparedPeers-len(names))
		for i := range count {
			names = append(names, group[(position+i*len(group)/count)%len(group)])
		}
	}
	return names, len(working) > 0
}

// dial connects to the API of the node whose name is the host of an address.
func (h *ingressHealth) dial(ctx context.Context, _, address string) (net.Conn, error) {
	name, _, _ := strings.Cut(address, ":")
	view := h.last.Load().view
	nodes := ordered[*object.Node]{list: view.Nodes}
	i, ok := nodes.find(object.Ref{Kind: object.KindNode, Name: name})
	if !ok {
		return nil, fmt.Errorf("node %s has been removed", name)
	}
	ctx, cancel := context.WithTimeout(ctx, timing.Heartbeat) // the transport lets a dial outlive its request
	defer cancel()
	plain, err := dialAny(ctx, apiAddresses(nodes.list[i], view.Network))
	if err != nil {
		return nil, err
	}
	conn := tls.Client(plain, h.a.cfg.NodeTLS(name))
	if err := conn.HandshakeContext(ctx); err != nil {
		plain.Close()
		return nil, err
	}
	return conn, nil
}

// apiAddresses returns a node's advertised address and that in the pod network, the likelier one first. A firewall that
// cuts a node off from the masters often closes the first, too.
func apiAddresses(n *object.Node, network *object.Network) []string {
	inPods, ok := addressInPodNetwork(n, n.Status.Address)
	switch {
	case !ok || network == nil || network.Spec.CNI != "":
		return []string{n.Status.Address}
	case network.Spec.Mode == "wireguard":
		return []string{inPods, n.Status.Address}
	}
	return []string{n.Status.Address, inPods}
}

// dialAny connects to the first address that answers soon.
func dialAny(ctx context.Context, addresses []string) (conn net.Conn, err error) {
	dialer := net.Dialer{Timeout: timing.SecondTry}
	for _, address := range addresses {
		if conn, err = dialer.DialContext(ctx, "tcp", address); err == nil {
			break
		}
	}
	return conn, err
}

func (h *ingressHealth) ask(ctx context.Context, node string) (report fitness.Report, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+node+fitnessPath, nil)
	if err != nil {
		return report, err
	}
	answer, err := h.client.Do(request)
	if err != nil {
		return report, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return report, fmt.Errorf("it answers with status %s", answer.Status)
	}
	err = json.NewDecoder(io.LimitReader(answer.Body, 4<<10)).Decode(&report)
	return report, err
}

// serveFitness answers another node that compares itself with this one.
func (a *Agent) serveFitness(w http.ResponseWriter, _ *http.Request) {
	var report fitness.Report
	if h := a.view.health.Load(); h != nil {
		report = h.checker.Observe()
		report.Serves = h.tool.Serving() && !h.tool.Withdrawn()
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(report) // fails if the caller has disconnected
}
