package agent

import (
	"context"
	"fmt"
	"net"
	"net/netip"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// A pod with host_network has a sandbox, too. Its containers do not use the sandbox's network, but
// the agent detects reboots by the sandbox.

// onHost reports whether the pod uses the node's network.
func (w *worker) onHost() bool { return w.pod.Spec.Pod.HostNetwork }

// hostname returns the host name that the pod's containers see.
func (w *worker) hostname() string {
	if w.onHost() {
		return w.a.cfg.Node
	}
	return w.pod.Hostname(w.pod.Spec.Pod)
}

// sandbox creates or finds the namespaces that the pod's containers share.
func (w *worker) sandbox() (container.Namespaces, error) {
	ns, err := w.a.cfg.Sandboxes.Create(w.id, w.hostname(), len(w.runners) > 1)
	if w.onHost() {
		ns.Net = ""
	}
	return ns, err
}

// attach connects the pod to the network and returns its address.
func (w *worker) attach(ctx context.Context, ns container.Namespaces) (netip.Addr, error) {
	if w.onHost() {
		return w.a.address(ctx)
	}
	addr, err := w.a.cfg.Network.Attach(w.id, ns.Net)
	if err != nil {
		return addr, w.a.networkFault(ctx, err)
	}
	return addr, nil
}

// attached returns the address that attach returned, also if an earlier agent called it.
func (w *worker) attached() (netip.Addr, bool) {
	if w.onHost() {
		addr, err := netip.ParseAddr(w.pod.Status.Address)
		return addr, err == nil
	}
	return w.a.cfg.Network.Address(w.id)
}

// address returns the node's own address, at which the masters reach it.
func (a *Agent) address(ctx context.Context) (netip.Addr, error) {
	host, _, err := net.SplitHostPort(a.cfg.Status.Address)
	if err != nil {
		return netip.Addr{}, object.Errorf(object.CodeInvalid, object.Ref{}, "this node has no address that the pod could use; start the agent with --advertise ADDRESS")
	}
	if addr, err := netip.ParseAddr(host); err == nil {
		return addr.Unmap(), nil
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", host)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("cannot find out the node's own address: %w", err)
	}
	return found[0].Unmap(), nil
}
