//go:build !linux

package dumps

import (
	"errors"
	"net/netip"
)

// Listeners needs the network namespaces of Linux.
func Listeners(string) ([]netip.AddrPort, error) { return nil, errors.ErrUnsupported }
