package network

import (
	"errors"
	"fmt"
	"math"
	"net/netip"

	"github.com/vishvananda/netlink"

	"github.com/berthdev/berth/node/dump"
)

// internetMTU is the size of the largest packet that can be expected to pass between two providers.
const internetMTU = 1500

// uplink is the link below the tunnels.
type uplink struct {
	mtu        int
	hasAddress bool // the advertised address is not that of a NAT router, or an outdated one
}

// findUplink returns the link with the node's address, or else that of the default route.
func (r *Routes) findUplink(t *table) (uplink, error) {
	addrs, err := dump.Whole(func() ([]netlink.Addr, error) { return r.h.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return uplink{}, err
	}
	for _, a := range addrs {
		if a.IP.Equal(r.cfg.Address.AsSlice()) {
			return uplink{r.linkMTU(t, a.LinkIndex), true}, nil
		}
	}
	link, _ := t.onLink(netip.IPv4Unspecified())
	return uplink{mtu: min(r.linkMTU(t, link), internetMTU)}, nil
}

// linkMTU returns the MTU of a link, or the usual one if the link is gone.
func (r *Routes) linkMTU(t *table, index int) int {
	if t.mtus[index] == 0 {
		t.mtus[index] = internetMTU
		if l, err := r.h.LinkByIndex(index); err == nil {
			t.mtus[index] = min(l.Attrs().MTU, math.MaxUint16)
		}
	}
	return t.mtus[index]
}

// deviceName returns the name of a tunnel's interface.
func (r *Routes) deviceName(c carrier) string {
	if c == byWireGuard {
		return "berthw-" + r.cfg.Tag
	}
	return "berthx-" + r.cfg.Tag
}

// findDevices returns the interfaces of the tunnels that exist.
func (r *Routes) findDevices() (devices [carriers]netlink.Link, err error) {
	for _, c := range []carrier{byVXLAN, byWireGuard} {
		if devices[c], err = r.h.LinkByName(r.deviceName(c)); err != nil && !errors.As(err, new(netlink.LinkNotFoundError)) {
			return devices, err
		}
	}
	return devices, nil
}

// removeDevices deletes the interfaces of the tunnels that are not kept.
func (r *Routes) removeDevices(t *table, kept [carriers]bool) (err error) {
	for c, l := range t.devices {
		if l != nil && !kept[c] {
			err, t.devices[c] = errors.Join(err, deleteLink(r.h, l)), nil
		}
	}
	return err
}

// addAddress gives a tunnel the node's address in its pod range, as the source for packets that are
// masqueraded there. With the address of another link, answers would come back outside the tunnel,
// by a route that may not exist.
func (r *Routes) addAddress(l netlink.Link, source netip.Addr) error {
	if !source.Is4() {
		return nil
	}
	have, err := addresses(r.h, l)
	if err != nil {
		return err
	}
	want := ipNet(netip.PrefixFrom(source, 32))
	for _, a := range have {
		if a.IPNet.String() == want.String() {
			return nil
		}
		if err := r.h.AddrDel(l, &a); err != nil { // of an earlier range of the node
			return fmt.Errorf("%s: cannot remove %s: %w", l.Attrs().Name, a.IPNet, err)
		}
	}
	if err := r.h.AddrAdd(l, &netlink.Addr{IPNet: want}); err != nil {
		return fmt.Errorf("%s: address %s: %w", l.Attrs().Name, source, err)
	}
	return nil
}
