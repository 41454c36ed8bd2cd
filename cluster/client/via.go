package client

import (
	"slices"

	"github.com/berthdev/berth/cluster/openssh"
)

// via returns the SSH hosts for the addresses that Load has chosen. A token with addresses that the context lacks is
// for another cluster, to which the context's hosts do not apply.
func (x Context) via(addrs []string, environ func(string) string) []string {
	if list := environ("BERTH_VIA"); list != "" {
		return openssh.SplitHosts(list)
	}
	if environ("BERTH_TOKEN") != "" && !slices.ContainsFunc(addrs, x.hasAddress) {
		return nil
	}
	return x.Via
}

func (x Context) hasAddress(addr string) bool {
	addr, _ = withPort(addr) // New reports invalid addresses.
	return slices.ContainsFunc(x.Addresses, func(own string) bool {
		own, _ = withPort(own)
		return own == addr
	})
}
