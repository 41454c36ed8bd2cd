package network

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/berthdev/berth/cluster/object"
)

// A change of the mode loses no packet. Each node first prepares to receive in the new mode, and reports that. It keeps
// its route to a peer until that peer has done the same, and goes on receiving in the old mode a little longer.

// lingerTime is how long a carrier stays open after its last route has gone.
const lingerTime = 20 * time.Second

// Paths says how packets of other nodes may arrive. During a change of the mode, that is in several ways.
type Paths struct {
	Nodes                    []netip.Addr // sorted
	Direct, VXLAN, WireGuard bool
}

// published returns what the other nodes know of this one.
func (r *Routes) published(v *object.NetworkView) object.NodeNetwork {
	if i := slices.IndexFunc(v.Nodes, func(n *object.Node) bool { return n.Name == r.cfg.Node }); i >= 0 {
		return v.Nodes[i].Status.Network
	}
	return object.NodeNetwork{}
}

// carrierOf returns the carrier of one of Berth's routes.
func carrierOf(x netlink.Route) carrier {
	switch {
	case x.Gw == nil:
		return byWireGuard
	case x.Gw.Equal(x.Dst.IP):
		return byVXLAN
	}
	return byRoute
}

// openCarriers returns the carriers of the mode, and those that may still be in use.
func (r *Routes) openCarriers(t *table, v *object.NetworkView, hasPeers bool) (open [carriers]bool) {
	mode, now := modeOf(v), time.Now()
	open = [carriers]bool{byRoute: mode == "auto" || mode == "route", byVXLAN: mode == "auto" || mode == "vxlan", byWireGuard: mode == "wireguard"}
	if !hasPeers {
		return [carriers]bool{byRoute: open[byRoute], byWireGuard: open[byWireGuard]}
	}
	for _, x := range t.own {
		r.used[carrierOf(x)] = now
	}
	announced := cmp.Or(r.published(v).Mode, mode) == mode
	for c := range carriers {
		inherited := r.used[c].IsZero() && t.devices[c] != nil
		if open[c] || inherited || !announced && now.Sub(r.used[c]) < lingerTime {
			r.used[c] = now
		}
		open[c] = now.Sub(r.used[c]) < lingerTime
	}
	return open
}

// holdWays leaves the existing routes to the peers that are not ready for a mode. A peer without a route gets none of
// another mode, so WireGuard never falls back to clear text.
func (t *table) holdWays(want []way, mode string, connected map[string]bool) {
	for i := range want {
		w := &want[i]
		old, exists := t.own[w.to]
		ready := cmp.Or(w.peer.Status.Network.Mode, mode) == mode && (w.by != byWireGuard || connected[w.node])
		if !exists || ready || carrierOf(old) == w.by {
			continue
		}
		link, near := t.onLink(w.via)
		if by := carrierOf(old); by != byRoute || near {
			w.by, w.link, w.held = by, link, true
		}
	}
}

// reportPaths lets the firewall prepare for the open carriers. Any peer may use any of them, since it may reach this
// node by another way than this node reaches it.
func (r *Routes) reportPaths(want []way, open [carriers]bool) {
	p := Paths{Direct: open[byRoute], VXLAN: open[byVXLAN], WireGuard: open[byWireGuard]}
	for _, w := range want {
		p.Nodes = append(p.Nodes, w.via)
	}
	slices.SortFunc(p.Nodes, netip.Addr.Compare)
	if p.Nodes = slices.Compact(p.Nodes); r.cfg.Paths != nil {
		r.cfg.Paths(p)
	}
	if !p.VXLAN {
		p.Nodes = nil
	}
	if r.cfg.Peers != nil {
		r.cfg.Peers(p.Nodes)
	}
}
