package network

import (
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/dump"
)

// The states of TCP sockets, as the kernel numbers them (include/net/tcp_states.h).
const (
	tcpEstablished = 1
	tcpSynRecv     = 3
	tcpListen      = 10
)

// Connections returns the number of open TCP connections to ports on which the network namespace at
// path listens, including those not accepted yet. Outgoing connections and those inside the
// namespace do not count.
func Connections(path string) (int, error) {
	sockets, err := tcpSockets(path)
	if err != nil {
		return 0, err
	}
	listens := map[uint16]bool{}
	var open []*netlink.Socket
	for _, s := range sockets {
		switch s.State {
		case tcpListen:
			listens[s.ID.SourcePort] = true
		case tcpEstablished, tcpSynRecv:
			open = append(open, s)
		}
	}
	n := 0
	for _, s := range open {
		if listens[s.ID.SourcePort] && !s.ID.Destination.IsLoopback() {
			n++
		}
	}
	return n, nil
}

// Listeners returns the TCP addresses on which the network namespace at path listens.
func Listeners(path string) (list []netip.AddrPort, err error) {
	sockets, err := tcpSockets(path)
	for _, s := range sockets {
		if addr, ok := netip.AddrFromSlice(s.ID.Source); ok && s.State == tcpListen {
			list = append(list, netip.AddrPortFrom(addr.Unmap(), s.ID.SourcePort))
		}
	}
	return list, err
}

func tcpSockets(path string) (all []*netlink.Socket, err error) {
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
		sockets, err := dump.Whole(func() ([]*netlink.Socket, error) { return h.SocketDiagTCP(family) })
		if err != nil {
			return nil, fmt.Errorf("sockets of namespace %s: %w", path, err)
		}
		all = append(all, sockets...)
	}
	return all, nil
}
