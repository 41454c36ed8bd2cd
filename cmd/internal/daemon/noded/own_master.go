package noded

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// dialOwnMaster returns a function that reaches the master on this machine even if the machine has lost the address that
// this master advertises. It returns nil if the node has no such master.
func (c *Config) dialOwnMaster() func(ctx context.Context, network, address string) (net.Conn, error) {
	recorded, _ := os.ReadFile(filepath.Join(filepath.Dir(c.Data), "master", "address"))
	own := strings.TrimSpace(string(recorded))
	host, port, err := net.SplitHostPort(own)
	if err != nil || !slices.Contains(c.Join, own) {
		return nil
	}
	dialer := net.Dialer{Timeout: 3 * time.Second}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == own && lacksAddress(host) {
			if conn, err := dialer.DialContext(ctx, network, net.JoinHostPort("127.0.0.1", port)); err == nil {
				return conn, nil
			}
		}
		return dialer.DialContext(ctx, network, address)
	}
}

// lacksAddress reports whether a host is an IP address that no interface has.
func lacksAddress(host string) bool {
	ip := net.ParseIP(host)
	all, err := net.InterfaceAddrs()
	if ip == nil || ip.IsLoopback() || err != nil {
		return false
	}
	return !slices.ContainsFunc(all, func(a net.Addr) bool {
		subnet, ok := a.(*net.IPNet)
		return ok && subnet.IP.Equal(ip)
	})
}
