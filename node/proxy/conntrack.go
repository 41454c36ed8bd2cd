package proxy

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

const conntrackDir = "/proc/sys/net/netfilter/"

// Conntrack returns how many connections the kernel tracks, and its limit. At the limit it drops
// the packets of all new connections. Both are zero if it tracks none.
func Conntrack() (used, max int, err error) {
	return conntrackAt(conntrackDir)
}

func conntrackAt(dir string) (used, max int, err error) {
	for name, n := range map[string]*int{"nf_conntrack_count": &used, "nf_conntrack_max": &max} {
		b, err := os.ReadFile(dir + name)
		if errors.Is(err, fs.ErrNotExist) {
			return 0, 0, nil
		}
		if err == nil {
			*n, err = strconv.Atoi(strings.TrimSpace(string(b)))
		}
		if err != nil {
			return 0, 0, fmt.Errorf("cannot read the number of tracked connections: %w", err)
		}
	}
	return used, max, nil
}

// stale selects UDP flows to pods that are no longer behind a service. UDP connections have no end:
// while the client keeps sending from one port, the kernel would keep sending to the removed pod.
type stale struct {
	virtual   map[netip.AddrPort]map[netip.AddrPort]bool // the current pods for each address
	nodePorts map[uint16]map[netip.AddrPort]bool
	services  netip.Prefix        // if valid, flows to other addresses in it are stale
	node      map[netip.Addr]bool // addresses of this node
}

// staleFlows returns the filter for the changes of several calls of Apply, in order.
func staleFlows(applies [][]change) *stale {
	s := &stale{virtual: map[netip.AddrPort]map[netip.AddrPort]bool{}, nodePorts: map[uint16]map[netip.AddrPort]bool{}}
	note := func(p *part, before bool) {
		if p == nil {
			return
		}
		for _, f := range p.flows {
			if f.protocol != unix.IPPROTO_UDP {
				continue
			}
			var pods map[netip.AddrPort]bool
			if !before {
				pods = f.pods()
			}
			s.virtual[netip.AddrPortFrom(f.addr, f.port)] = pods
			if f.nodePort != 0 {
				s.nodePorts[f.nodePort] = pods
			}
		}
	}
	for _, changes := range applies {
		for _, c := range changes { // an address may move from one service to another
			note(c.before, true)
		}
		for _, c := range changes {
			note(c.after, false)
		}
	}
	return s
}

// MatchConntrackFlow implements netlink.CustomConntrackFilter.
func (s *stale) MatchConntrackFlow(f *netlink.ConntrackFlow) bool {
	if f.Forward.Protocol != unix.IPPROTO_UDP {
		return false
	}
	to, ok := addrPort(f.Forward.DstIP, f.Forward.DstPort)
	if !ok {
		return false
	}
	from, ok := addrPort(f.Reverse.SrcIP, f.Reverse.SrcPort)
	pods, ours := s.virtual[to]
	if others, all := s.virtual[anyPort(to)]; all && !ours {
		return ok && (from.Port() != to.Port() || !others[anyPort(from)])
	}
	if !ours && s.node[to.Addr()] {
		pods, ours = s.nodePorts[to.Port()]
	}
	if !ours {
		return s.services.IsValid() && s.services.Contains(to.Addr())
	}
	return ok && !pods[from]
}

func addrPort(ip net.IP, port uint16) (netip.AddrPort, bool) {
	a, ok := netip.AddrFromSlice(ip)
	return netip.AddrPortFrom(a.Unmap(), port), ok
}

// forget deletes the stale flows; their next packets start new ones.
func (s *stale) forget() error {
	if len(s.virtual)+len(s.nodePorts) == 0 && !s.services.IsValid() {
		return nil
	}
	if len(s.nodePorts) > 0 {
		node, err := ownAddresses()
		if err != nil {
			return err
		}
		s.node = node
	}
	// An interrupted dump may miss flows that came or went meanwhile, but has those from before the
	// change.
	_, err := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, s)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return fmt.Errorf("cannot delete UDP flows to pods that left a service: %w", err)
	}
	return nil
}

// ownAddresses returns the addresses of this node.
func ownAddresses() (map[netip.Addr]bool, error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	own := map[netip.Addr]bool{}
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok {
			if at, ok := addrPort(n.IP, 0); ok {
				own[at.Addr()] = true
			}
		}
	}
	return own, nil
}
