package agent

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/avoid"
)

// probingTool is a NetworkTool that tests the paths to other nodes. It announces new results through Config.Disturbed.
type probingTool interface {
	Reachability() avoid.Paths
}

// toolOf returns the first tool that implements an interface.
func toolOf[T any](a *Agent) (tool T, ok bool) {
	for _, t := range a.cfg.Tools {
		if tool, ok = t.NetworkTool.(T); ok {
			break
		}
	}
	return tool, ok
}

// filterView returns a view without the endpoints that the node avoids now, and updates the health of the ingress.
func (a *Agent) filterView(tracker *avoid.Tracker, v *object.NetworkView) *object.NetworkView {
	var paths avoid.Paths
	if prober, ok := toolOf[probingTool](a); ok {
		paths = prober.Reachability()
	}
	filtered, stranded := tracker.View(v, paths, time.Now())
	if h := a.view.health.Load(); h != nil {
		h.observe(v, paths, stranded)
	}
	return filtered
}

// publishNetwork reports the state of the paths at once if it differs from the last one, because other nodes wait for
// it. It returns the current state.
func (a *Agent) publishNetwork(last object.NodeNetwork) object.NodeNetwork {
	if a.cfg.NetworkStatus == nil {
		return last
	}
	now := a.cfg.NetworkStatus()
	if last.Problem != "" && now.Problem == "" {
		a.reports.addEvent(object.NodeEvent{Reason: "network_recovered", Message: "the node no longer finds a problem on its paths to other nodes"})
	}
	if now.Userspace && !last.Userspace {
		a.reports.addEvent(object.NodeEvent{Reason: "wireguard_fallback", Warning: true, Message: "the kernel has no WireGuard module, so the node uses wireguard-go, which is slower"})
	}
	if now != last {
		a.wg.Go(a.updateCondition) // its checks of containerd and the disk may be slow
	}
	return now
}

// nodeInView returns a node of the applied view, or nil, and whether pod traffic uses WireGuard.
func (a *Agent) nodeInView(name string) (n *object.Node, wireGuard bool) {
	v, _ := a.view.applied.get()
	if v == nil || v.Network == nil {
		return nil, false
	}
	if i, ok := slices.BinarySearchFunc(v.Nodes, name, func(n *object.Node, name string) int { return strings.Compare(n.Name, name) }); ok {
		n = v.Nodes[i]
	}
	return n, v.Network.Spec.Mode == "wireguard"
}

// dialNode connects to the API of another node. With WireGuard it first tries the node's address in the pod network,
// which is reachable behind NAT too.
func (a *Agent) dialNode(ctx context.Context, name, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: dialTime}
	if n, wireGuard := a.nodeInView(name); wireGuard && n != nil {
		if inPods, ok := addressInPodNetwork(n, address); ok {
			if c, err := dialer.DialContext(ctx, "tcp", inPods); err == nil {
				return c, nil
			}
		}
	}
	return dialer.DialContext(ctx, "tcp", address)
}

// addressInPodNetwork returns the gateway of a node's pods, with the port of another address.
func addressInPodNetwork(n *object.Node, address string) (string, bool) {
	_, port, err := net.SplitHostPort(address)
	pods, ok := object.Prefix(n.Status.PodRange)
	if err != nil || !ok {
		return "", false
	}
	return net.JoinHostPort(pods.Addr().Next().String(), port), true
}
