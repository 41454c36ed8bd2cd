package noded

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent"
	"github.com/berthdev/berth/node/network"
	"github.com/berthdev/berth/node/proxy"
)

const (
	// askTimeout limits the request for the network if the node already has a pod range: it starts
	// with that if the masters are unavailable.
	askTimeout = 2 * time.Second
	askFirst   = 100 * time.Millisecond
	askMost    = time.Second
)

// nodeNetwork is the node's part of the cluster's network. It is stored on disk, so that the node
// can start without the masters.
type nodeNetwork struct {
	Range   netip.Prefix       `json:"range"` // addresses of its pods
	Network object.NetworkSpec `json:"network"`
}

// registry has the requests to the masters that a node needs before its agent runs.
type registry interface {
	Report(context.Context, object.Report) (object.ReportAnswer, error)
	Get(context.Context, object.Ref) (object.Object, error)
}

func (c *Config) networkDir() string { return filepath.Join(c.Data, "network") }
func (c *Config) rangeFile() string  { return filepath.Join(c.networkDir(), "range.json") }

// nodeNetwork returns the node's part of the network. The first time it waits for it, and the node
// is not ready. While pods have addresses in a range that range is kept, whatever the masters
// answer; the agent then reports the difference (see network.Routes.Check).
func (c *Config) nodeNetwork(ctx context.Context, log *slog.Logger, masters registry, status func(podRange string) (object.NodeStatus, error)) (nodeNetwork, error) {
	kept, err := c.readNetwork()
	if err != nil {
		return nodeNetwork{}, err
	}
	leased, pods := network.Leased(c.networkDir())
	if kept.Range.IsValid() {
		short, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		given, err := c.given(short, masters)
		switch {
		case err != nil:
			log.Warn("the masters do not answer; starting with the stored pod range", "pods", kept.Range, "error", err)
			return kept, ctx.Err()
		case !given.Range.IsValid() || pods > 0:
			given.Range = kept.Range
		}
		return given.nodeNetwork, c.saveNetwork(given.nodeNetwork)
	}
	// Pods from before the masters assigned ranges keep their addresses if possible.
	has, old := "", pods > 0 && leased.IsValid()
	if old {
		has = leased.String()
	}
	given, err := c.await(ctx, log, masters, has, status)
	if err != nil {
		return nodeNetwork{}, err
	}
	if old {
		given.Range = leased
	}
	return given, c.saveNetwork(given)
}

// await registers the node and waits until it has a pod range.
func (c *Config) await(ctx context.Context, log *slog.Logger, masters registry, has string, status func(string) (object.NodeStatus, error)) (nodeNetwork, error) {
	s, err := status(has)
	if err != nil {
		return nodeNetwork{}, err
	}
	s.Condition, s.Message = object.NodeNotReady, "waiting for a pod range from the masters"
	var reported string
	var next time.Time
	pauses := backoff.ExponentialBackOff{InitialInterval: askFirst, Multiplier: 2, MaxInterval: askMost}
	for {
		if s.Message != reported || time.Now().After(next) {
			answer, err := masters.Report(ctx, object.Report{Node: c.Name, Labels: c.Label, Status: &s, Time: time.Now()})
			if ctx.Err() != nil {
				return nodeNetwork{}, ctx.Err()
			}
			if err != nil {
				log.Warn("cannot register the node, retrying", "error", err)
			} else {
				if s.Message != reported {
					log.Info("registered", "message", s.Message)
				}
				reported, next = s.Message, time.Now().Add(answer.Heartbeat.D())
			}
		}
		given, err := c.given(ctx, masters)
		switch {
		case ctx.Err() != nil:
			return nodeNetwork{}, ctx.Err()
		case err != nil:
			log.Warn("no pod range yet", "error", err)
		case given.Range.IsValid():
			return given.nodeNetwork, nil
		case given.waiting:
			s.Message = fmt.Sprintf("no pod range is left: all /%d of %s are in use or reserved; give the network a larger range, or remove nodes that no longer exist", given.Network.NodeBits, given.Network.Pods)
		}
		select {
		case <-ctx.Done():
			return nodeNetwork{}, ctx.Err()
		case <-time.After(pauses.NextBackOff()):
		}
	}
}

// offer is the masters' current answer.
type offer struct {
	nodeNetwork
	waiting bool // no range is left
}

func (c *Config) given(ctx context.Context, masters registry) (o offer, err error) {
	node, err := masters.Get(ctx, object.Ref{Kind: object.KindNode, Name: c.Name})
	if err != nil && !object.IsCode(err, object.CodeNotFound) {
		return o, err
	}
	net, err := masters.Get(ctx, object.Ref{Kind: object.KindNetwork, Name: object.NetworkName})
	if err != nil {
		return o, err
	}
	network, ok := net.(*object.Network)
	if !ok {
		return o, fmt.Errorf("the masters answer with a %T for the network", net)
	}
	o.Network, o.waiting = network.Spec, network.Status.Waiting > 0
	n, ok := node.(*object.Node)
	if !ok || n.Spec.PodRange == "" {
		return o, nil
	}
	o.Range, err = netip.ParsePrefix(n.Spec.PodRange)
	return o, err
}

// podNetwork attaches pods, with Berth's own bridge or with CNI plugins.
type podNetwork interface {
	agent.Network
	Close()
}

// openNetwork creates the node's part of the network, which the agent then maintains.
func (c *Config) openNetwork(given nodeNetwork, own netip.Addr, firewall *nodeFirewall) (podNetwork, *network.Routes, error) {
	to := network.RoutesConfig{Node: c.Name, Address: own, Range: given.Range, Tag: network.Tag(c.networkDir()), Paths: firewall.setPaths,
		Changed: func() { nudge(firewall.disturbed) }, KeyFile: filepath.Join(c.networkDir(), "wireguard.json"), Fallback: []string{"/proc/self/exe", "node", "wireguard"}}
	var pods podNetwork
	if given.Network.CNI != "" {
		plugins, err := network.OpenCNI(network.CNIConfig{Dir: c.networkDir(), Config: given.Network.CNI, Range: given.Range})
		if err != nil {
			return nil, nil, err
		}
		pods = plugins
	} else {
		built, err := network.Open(network.Config{Dir: c.networkDir(), Range: given.Range, Cluster: proxy.ClusterRanges(&given.Network)})
		if err != nil {
			return nil, nil, err
		}
		pods, to.Source, to.PathMTU = built, built.Gateway(), built.SetPathMTU
	}
	routes, err := network.OpenRoutes(to)
	if err != nil {
		pods.Close()
		return nil, nil, err
	}
	return pods, routes, nil
}

// refuse returns the error that keeps the node from starting. If a range is in use it first reports
// that to the masters.
func (c *Config) refuse(ctx context.Context, masters registry, status func(string) (object.NodeStatus, error), cause error) error {
	var used *network.RangeInUse
	if !errors.As(cause, &used) {
		return cause
	}
	if s, err := status(""); err == nil {
		s.Condition, s.Message = object.NodeNotReady, cause.Error()
		short, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		_, _ = masters.Report(short, object.Report{Node: c.Name, Labels: c.Label, Status: &s, Time: time.Now()}) // best effort: the node ends anyway
	}
	return &object.Error{Code: object.CodeInvalid, Message: cause.Error(), Hint: "Remove that from this machine, or create the cluster with other ranges: berth master run --bootstrap --pods RANGE --services RANGE."}
}

// own returns the node's address, which is also that of its tunnels.
func (c *Config) own(ctx context.Context) (netip.Addr, error) {
	if a, err := netip.ParseAddr(c.Advertise); err == nil {
		return a.Unmap(), nil
	}
	found, err := network.Resolve(ctx, c.Advertise)
	if err != nil {
		return netip.Addr{}, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("cannot resolve %s: %v", c.Advertise, err), Hint: "Set this machine's address with --advertise."}
	}
	return found, nil
}

func (c *Config) readNetwork() (nodeNetwork, error) {
	b, err := os.ReadFile(c.rangeFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nodeNetwork{}, nil
	}
	if err != nil {
		return nodeNetwork{}, err
	}
	var p nodeNetwork
	if err := json.Unmarshal(b, &p); err != nil {
		return nodeNetwork{}, nil // damaged: the masters send it again
	}
	return p, nil
}

func (c *Config) saveNetwork(p nodeNetwork) error {
	b, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(c.networkDir(), 0o700); err != nil {
		return err
	}
	if err := durable.Replace(c.rangeFile(), b); err != nil {
		return fmt.Errorf("cannot store the pod range: %w", err)
	}
	return nil
}
