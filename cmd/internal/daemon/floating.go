package daemon

import (
	"net"
	"slices"
	"strings"
)

// floatingLinkPrefix begins the names of the links on which the module floating-address keeps its addresses.
const floatingLinkPrefix = "floating"

// IsFloating reports whether an address of this machine moves between machines, so that it must not be advertised.
func IsFloating(ip net.IP) bool {
	isIP := func(a net.Addr) bool {
		prefix, ok := a.(*net.IPNet)
		return ok && prefix.IP.Equal(ip)
	}
	links, _ := net.Interfaces() // the caller has just read the address from the same source
	return slices.ContainsFunc(links, func(link net.Interface) bool {
		if !strings.HasPrefix(link.Name, floatingLinkPrefix) {
			return false
		}
		addresses, _ := link.Addrs() // the link may be gone
		return slices.ContainsFunc(addresses, isIP)
	})
}
