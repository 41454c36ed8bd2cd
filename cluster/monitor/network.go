package monitor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// NetworkProblem returns what a node has found wrong with its paths to other nodes. The report of a silent or lost
// node is outdated.
func NetworkProblem(n *object.Node) string {
	if n.Status.Condition == object.NodeLost || Silent(n) {
		return ""
	}
	return n.Status.Network.Problem
}

// OwnNetworkProblem is NetworkProblem, unless the node only misses nodes that are known to have failed.
func OwnNetworkProblem(n *object.Node, get func(object.Ref) (object.Object, bool)) string {
	if n.Status.Network.Unreachable == "" {
		return NetworkProblem(n)
	}
	for name := range strings.SplitSeq(n.Status.Network.Unreachable, ",") {
		o, _ := get(object.Ref{Kind: object.KindNode, Name: name})
		if peer, ok := o.(*object.Node); ok && peer.Status.Condition == object.NodeReady && !Silent(peer) {
			return NetworkProblem(n)
		}
	}
	return ""
}

// Silent reports whether a node's heartbeat is overdue, although the node is not lost yet.
func Silent(n *object.Node) bool {
	return n.Status.Condition != object.NodeLost && !n.Status.SilentSince.IsZero()
}

// Transport says whether pod traffic between nodes is encrypted, and which port it needs.
func Transport(n *object.NetworkSpec) string {
	switch n.Mode {
	case "wireguard":
		return fmt.Sprintf("encrypted by WireGuard, on UDP port %d", object.WireGuardPort)
	case "vxlan":
		return fmt.Sprintf("not encrypted, and uses VXLAN on UDP port %d", object.VXLANPort)
	case "route":
		return "not encrypted, and uses direct routes"
	}
	return fmt.Sprintf("not encrypted, and uses direct routes or VXLAN on UDP port %d", object.VXLANPort)
}

// Exposures returns warnings about pods that are open without a decision for that, and about unencrypted traffic on
// public addresses. There are none until a node runs a release that can do better.
func Exposures(n *object.NetworkSpec, nodes []*object.Node) (out object.Diagnostics) {
	warn := func(summary, detail string) {
		out = append(out, object.Diagnostic{Severity: object.SeverityWarning, Summary: summary, Detail: detail})
	}
	if !slices.ContainsFunc(nodes, func(x *object.Node) bool { return x.Status.Network.Mode != "" }) {
		return nil
	}
	const open = "The pod network is open"
	if n.Access == "" {
		warn(open, `Machines outside the cluster can connect to pods and internal services, even through a node's firewall. Set access = "closed" in the network block, or access = "open" to accept this.`)
	} else if n.Access == "closed" && slices.ContainsFunc(nodes, func(x *object.Node) bool { return x.Format() < object.NetworkAccessSince }) {
		warn(open, "Some nodes run an older release, which cannot close the pod network. Upgrade them; berth get nodes shows their versions.")
	}
	isPublic := func(x *object.Node) bool {
		a, err := netip.ParseAddrPort(x.Status.Address)
		return err == nil && object.IsPublic(a.Addr())
	}
	if n.Mode != "wireguard" && len(nodes) > 1 && slices.ContainsFunc(nodes, isPublic) {
		warn("Pod traffic is not encrypted", fmt.Sprintf(`Nodes exchange pod traffic over public addresses in clear text. Open UDP port %d between them, and set mode = "wireguard" in the network block.`, object.WireGuardPort))
		if slices.ContainsFunc(nodes, func(x *object.Node) bool { return !isPublic(x) }) {
			warn("Nodes may be behind NAT", `Only some nodes advertise a public IP address. If the others are behind NAT, their pods are unreachable without mode = "wireguard".`)
		}
	}
	return out
}
