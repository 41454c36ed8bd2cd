package network

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
)

// Source returns the address from which this machine sends packets to another one, according to the
// kernel's routing table. It sends nothing.
func Source(to netip.Addr) (netip.Addr, error) {
	routes, err := netlink.RouteGet(to.AsSlice())
	if err != nil {
		return netip.Addr{}, fmt.Errorf("no route to %s: %w", to, err)
	}
	for _, r := range routes {
		if from, ok := netip.AddrFromSlice(r.Src); ok {
			return from.Unmap(), nil
		}
	}
	return netip.Addr{}, fmt.Errorf("the route to %s has no source address", to)
}

// Resolve returns the lowest address of a host, so that all nodes choose the same one. IPv4 comes before IPv6.
func Resolve(ctx context.Context, host string) (netip.Addr, error) {
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return netip.Addr{}, err
	}
	return slices.MinFunc(found, func(a, b netip.Addr) int { return a.Unmap().Compare(b.Unmap()) }).Unmap(), nil
}

// SourceFor returns the address from which this machine reaches a host, or else that of a default route.
func SourceFor(ctx context.Context, host string) (netip.Addr, error) {
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	slices.SortStableFunc(found, func(a, b netip.Addr) int { return a.Unmap().BitLen() - b.Unmap().BitLen() })
	// No machine has these addresses, so the default routes lead to them.
	for _, to := range append(found, netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")) {
		var from netip.Addr
		if from, err = Source(to.Unmap()); err == nil {
			return from, nil
		}
	}
	return netip.Addr{}, err
}
