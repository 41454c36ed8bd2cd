package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/wireguard"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// ServeWireGuard runs a WireGuard device in this process, until the device is deleted or ctx ends. The command in
// RoutesConfig.Fallback has to call it with its standard output.
func ServeWireGuard(ctx context.Context, device string, out io.Writer) error {
	return wireguard.Serve(ctx, device, out)
}

// createWireGuard creates a device of the kernel, or else one of wireguard-go.
func (r *Routes) createWireGuard(name string) error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	if err := r.h.LinkAdd(&netlink.Wireguard{LinkAttrs: attrs}); !errors.Is(err, unix.EOPNOTSUPP) {
		return err
	}
	if err := r.wireGuard.StartUserspace(); err != nil {
		return fmt.Errorf("load the kernel module wireguard or tun, because wireguard-go cannot start: %w", err)
	}
	return nil
}

// connectWireGuard creates the device or takes it over, and gives it the nodes of some ways as peers. It returns those
// to which it has a session.
func (r *Routes) connectWireGuard(t *table, v *object.NetworkView, want []way) (connected map[string]bool, err error) {
	l, name := t.devices[byWireGuard], r.deviceName(byWireGuard)
	if l == nil {
		if err := r.createWireGuard(name); err != nil {
			return nil, err
		}
		if l, err = r.h.LinkByName(name); err != nil {
			return nil, err
		}
	}
	t.devices[byWireGuard] = nil // until it can have routes
	if mtu := min(t.uplink.mtu, internetMTU) - wireguard.Overhead; l.Attrs().MTU != mtu || l.Attrs().Flags&net.FlagUp == 0 {
		// During a change of the mode, answers may arrive by another link than the route back uses.
		if err := errors.Join(sysctl("net/ipv4/conf/"+name+"/rp_filter", "2"), disableIPv6(r.h, l), r.h.LinkSetMTU(l, mtu), r.h.LinkSetUp(l)); err != nil {
			return nil, err
		}
	}
	t.devices[byWireGuard] = l
	// Peers accept only addresses of the pod range. CNI plugins leave its first one free.
	if err := r.addAddress(l, cmp.Or(r.cfg.Source, r.cfg.Range.Masked().Addr())); err != nil {
		return nil, err
	}
	self := wireguard.Node{Name: r.cfg.Node, Key: r.published(v).PublicKey, Address: r.cfg.Address}
	return r.wireGuard.Configure(self, wireGuardPeers(want), v.Network.Spec.KeyGeneration)
}

// wireGuardPeers returns the nodes of some ways, oldest first, so that a new node never takes over as the relay.
func wireGuardPeers(want []way) (peers []wireguard.Node) {
	byAge := func(a, b way) int {
		return cmp.Or(cmp.Compare(a.peer.Created, b.peer.Created), cmp.Compare(a.node, b.node))
	}
	for _, w := range slices.SortedFunc(slices.Values(want), byAge) {
		if st := &w.peer.Status; len(peers) == 0 || peers[len(peers)-1].Name != w.node {
			peers = append(peers, wireguard.Node{Name: w.node, Key: st.Network.PublicKey, Address: w.via, Lost: st.Condition == object.NodeLost})
		}
		last := &peers[len(peers)-1]
		last.Ranges = append(last.Ranges, w.to)
	}
	return peers
}
