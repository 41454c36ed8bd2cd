package network

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// way says how packets reach the pods of another node.
type way struct {
	node string
	to   netip.Prefix // the pods' addresses
	via  netip.Addr   // the node's address
	link int          // the link to it; 0 in a tunnel
	by   carrier
	held bool // the carrier is that of the previous mode
	peer *object.Node
}

// carrier is what takes packets to another node.
type carrier int

const (
	byRoute carrier = iota
	byVXLAN
	byWireGuard
	carriers // their number
)

// modeOf returns the mode of a view's network.
func modeOf(v *object.NetworkView) string {
	if v.Network == nil {
		return "auto"
	}
	return cmp.Or(v.Network.Spec.Mode, "auto")
}

// surroundings has the networks that this machine is connected to, according to the kernel.
type surroundings struct {
	local []netip.Addr // the machine's own addresses
	hops  []hop        // the main table without Berth's routes; the longest prefix first
}

// hop is a route that Berth has not created.
type hop struct {
	to      netip.Prefix
	link    int
	gateway bool // packets go through another machine
	metric  int
}

// order sorts the hops by the kernel's precedence.
func (s *surroundings) order() {
	slices.SortStableFunc(s.hops, func(a, b hop) int {
		return cmp.Or(cmp.Compare(b.to.Bits(), a.to.Bits()), cmp.Compare(a.metric, b.metric))
	})
}

// onLink returns the link by which an address is reached directly, without a gateway.
func (s *surroundings) onLink(a netip.Addr) (link int, ok bool) {
	for _, h := range s.hops {
		if h.to.Contains(a) {
			return h.link, !h.gateway
		}
	}
	return 0, false
}

// ways returns how to reach the pods of the other nodes, ordered by their ranges. Problems concern
// single nodes; the ways to the others are valid.
func ways(self string, v *object.NetworkView, s *surroundings, address func(*object.Node) (netip.Addr, error)) (out []way, problems []error) {
	claimed := map[netip.Prefix]bool{} // assigned by the masters
	for _, n := range v.Nodes {
		if p, ok := object.Prefix(n.Spec.PodRange); ok {
			claimed[p] = true
		}
	}
	mode := modeOf(v)
	for _, n := range v.Nodes {
		ranges := n.Ranges()
		if n.Name == self || len(ranges) == 0 {
			continue
		}
		a, err := address(n)
		if err != nil {
			problems = append(problems, fmt.Errorf("node %s: %w", n.Name, err))
			continue
		}
		// Behind two routers, nodes can have the same private address.
		if slices.Contains(s.local, a) && (mode != "wireguard" || slices.Contains(s.local, ranges[0].Addr().Next())) {
			continue // it runs on this machine, and its bridge is here
		}
		w := way{node: n.Name, via: a, peer: n}
		link, near := s.onLink(a)
		switch {
		case mode == "wireguard":
			w.by = byWireGuard
		case mode == "vxlan", mode == "auto" && !near:
			w.by = byVXLAN
		case near:
			w.link = link
		default:
			problems = append(problems, fmt.Errorf("node %s: %s is not on a network segment with this node, and the network's mode is \"route\"; its pods cannot be reached. Use mode = \"vxlan\"", n.Name, a))
			continue
		}
		for i, p := range ranges {
			if p.String() != n.Spec.PodRange && (i > 0 || n.Spec.PodRange != "") && claimed[p] {
				continue // it still uses a range that was assigned to another node
			}
			w.to = p
			out = append(out, w)
		}
	}
	slices.SortFunc(out, func(a, b way) int {
		return cmp.Or(a.to.Addr().Compare(b.to.Addr()), cmp.Compare(a.to.Bits(), b.to.Bits()))
	})
	return out, problems
}
