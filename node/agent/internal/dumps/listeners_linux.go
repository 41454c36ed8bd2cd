package dumps

import (
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// Listeners returns the TCP addresses on which the network namespace at a path listens.
func Listeners(path string) (list []netip.AddrPort, err error) {
	ns, err := netns.GetFromPath(path)
	if err != nil {
		return nil, fmt.Errorf("namespace %s: %w", path, err)
	}
	defer ns.Close()
	h, err := netlink.NewHandleAt(ns, unix.NETLINK_INET_DIAG)
	if err != nil {
		return nil, fmt.Errorf("namespace %s: %w", path, err)
	}
	defer h.Close()
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, err := h.SocketDiagTCP(family)
		if err != nil {
			return nil, fmt.Errorf("sockets of namespace %s: %w", path, err)
		}
		for _, s := range sockets {
			if addr, ok := netip.AddrFromSlice(s.ID.Source); ok && s.State == netlink.TCP_LISTEN {
				list = append(list, netip.AddrPortFrom(addr.Unmap(), s.ID.SourcePort))
			}
		}
	}
	return list, nil
}
