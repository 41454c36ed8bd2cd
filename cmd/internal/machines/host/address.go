package host

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// linkAddress is an address from which the machine may connect to others.
type linkAddress struct {
	link    string
	address netip.Addr
}

// containerLink matches the bridges and tunnels of containers and virtual machines.
var containerLink = regexp.MustCompile(`^(berth|docker|br-|podman|cni|virbr|lxc|lxd)`)

// parseLinks reads the output of ip -oneline address. Further IPv4 addresses of a link may float between machines.
func parseLinks(text string) (list []linkAddress) {
	const linkColumn, addressColumn = 1, 3
	for line := range strings.Lines(text) {
		columns := strings.Fields(line)
		if len(columns) <= addressColumn || slices.Contains(columns, "temporary") || containerLink.MatchString(columns[linkColumn]) {
			continue
		}
		host, _, _ := strings.Cut(columns[addressColumn], "/")
		address, err := netip.ParseAddr(host)
		hasIPv4 := slices.ContainsFunc(list, func(l linkAddress) bool { return l.link == columns[linkColumn] && l.address.Is4() })
		if err == nil && (address.Is6() || !hasIPv4) {
			list = append(list, linkAddress{columns[linkColumn], address})
		}
	}
	return list
}

// Detect returns the address from which the machine reaches a host, as berth cluster create and join detect it. Without
// a host, or for a DNS name, that is the address of the default route.
func (r *Report) Detect(host string) string {
	destination, _ := netip.ParseAddr(host)
	var best route
	for _, route := range r.routes {
		leadsThere := route.prefix.Bits() == 0 || route.prefix.Contains(destination)
		if leadsThere && route.prefix.Bits() > best.prefix.Bits() {
			best = route
		}
	}
	for _, l := range r.links {
		if destination.Is6() && l.address.Is6() || !destination.Is6() && l.link == best.link {
			return l.address.String()
		}
	}
	return r.firstAddress()
}

// Address returns the host that the machine advertises, or will when it joins a master at another host.
func (r *Report) Address(m machines.Machine, master string) string {
	return cmp.Or(r.advertised(), m.Advertise, r.Detect(master))
}

// sources returns the addresses that its packets may have when they reach another member.
func (r *Report) sources(m machines.Machine) (list []netip.Addr) {
	for _, l := range r.links {
		list = append(list, l.address)
	}
	if address, err := netip.ParseAddr(r.Address(m, "")); err == nil {
		list = append(list, address)
	}
	return list
}

// LacksAddress reports whether no interface has the advertised address. It has then changed, or a router translates it.
func (r *Report) LacksAddress() bool {
	address, err := netip.ParseAddr(r.advertised())
	return err == nil && len(r.addresses) > 0 && !slices.Contains(r.addresses, address)
}

var plainHost = regexp.MustCompile(`^[\w.:-]+$`)

// Readdress restarts the services of a cluster's only member with another host, and returns the new address of its API.
func (h *Host) Readdress(ctx context.Context, formerAPI, host string) (string, error) {
	_, port, err := net.SplitHostPort(formerAPI)
	if err != nil || !plainHost.MatchString(host+port) {
		return "", fmt.Errorf("cannot change the address %q to %q", formerAPI, host)
	}
	api := net.JoinHostPort(host, port)
	return api, h.change(ctx, "change the address", ssh.Command{Script: script("readdress.sh"), Args: []string{host, api, formerAPI}})
}
