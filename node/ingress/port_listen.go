package ingress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Socket is an address at which the server forwards TCP or UDP traffic.
type Socket struct {
	Protocol string // tcp or udp
	Address  netip.AddrPort
}

func (x Socket) key() portKey { return portKey{x.Protocol, x.Address.Port()} }

func compareSockets(a, b Socket) int {
	return cmp.Or(a.Address.Compare(b.Address), cmp.Compare(a.Protocol, b.Protocol))
}

// sockets are the listeners of forwarded ports.
type sockets struct {
	mu     sync.Mutex
	open   map[Socket]io.Closer
	closed bool
	tcp    atomic.Int64 // listeners and connections that are being served
}

// portAddresses returns the addresses at which ports are forwarded: those of the HTTP and HTTPS listeners.
// A listener on all addresses yields each address of the machine except loopback, link-local and the pods'
// gateway. Separate sockets let port 53 coexist with the DNS servers at those addresses, and give UDP
// replies the source address that the client expects.
func (s *Server) portAddresses() ([]netip.Addr, error) {
	var out []netip.Addr
	everywhere := false
	for _, at := range slices.Concat(s.cfg.HTTP, s.cfg.HTTPS) {
		a, err := net.ResolveTCPAddr("tcp", at)
		if err != nil {
			continue // its door reports that
		}
		if ip := a.AddrPort().Addr().Unmap(); ip.IsValid() && !ip.IsUnspecified() {
			out = append(out, ip)
		} else {
			everywhere = true
		}
	}
	if everywhere {
		all, err := net.InterfaceAddrs()
		if err != nil {
			return nil, fmt.Errorf("cannot list the machine's addresses for the ports of ingresses: %w", err)
		}
		for _, a := range all {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() && p.Addr() != s.cfg.Gateway {
				out = append(out, p.Addr())
			}
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out), nil
}

// listenOnPorts opens the missing sockets of the current table, and closes those that it does not have.
func (s *Server) listenOnPorts() error {
	s.sockets.mu.Lock()
	defer s.sockets.mu.Unlock()
	if s.sockets.closed {
		return nil
	}
	var want []Socket
	if ports := s.table.Load().ports; len(ports) > 0 {
		addresses, err := s.portAddresses()
		if err != nil {
			return err
		}
		for key := range ports {
			for _, a := range addresses {
				want = append(want, Socket{key.protocol, netip.AddrPortFrom(a, key.number)})
			}
		}
		slices.SortFunc(want, compareSockets)
	}
	changed := false
	for at, c := range s.sockets.open {
		if _, wanted := slices.BinarySearchFunc(want, at, compareSockets); !wanted {
			_ = c.Close() // nothing is buffered
			delete(s.sockets.open, at)
			changed = true
		}
	}
	var errs []error
	for _, at := range want {
		if s.sockets.open[at] != nil {
			continue
		}
		c, err := s.listen(at)
		if err != nil {
			errs = append(errs, explain(at.Protocol, at.Address.String(), err))
			continue
		}
		s.sockets.open[at], changed = c, true
	}
	if changed && s.cfg.Listening != nil {
		s.cfg.Listening(slices.SortedFunc(maps.Keys(s.sockets.open), compareSockets))
	}
	return errors.Join(errs...)
}

// listen serves a socket until it is closed.
func (s *Server) listen(at Socket) (io.Closer, error) {
	if at.Protocol == "udp" {
		c, err := s.listenUDP(at.Address)
		if err != nil {
			return nil, err
		}
		s.ended.Go(func() { s.serveUDP(c, at.key()) })
		return c, nil
	}
	l, err := s.listenTCP(at.Address.String())
	if err != nil {
		return nil, err
	}
	s.goTCP(func() { s.serveTCP(l, at.key()) })
	return l, nil
}

func (s *Server) listenTCP(address string) (*net.TCPListener, error) {
	if s.cfg.ListenTCP != nil {
		return s.cfg.ListenTCP(address)
	}
	at, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, err
	}
	return net.ListenTCP("tcp", at)
}

func (s *Server) listenUDP(at netip.AddrPort) (*net.UDPConn, error) {
	if s.cfg.ListenUDP != nil {
		return s.cfg.ListenUDP(at.String())
	}
	return net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
}

// closePorts closes all sockets for good. Until ctx ends, it waits for open TCP connections, and briefly for
// the replies to UDP datagrams.
func (s *Server) closePorts(ctx context.Context) {
	s.sockets.mu.Lock()
	open := s.sockets.open
	s.sockets.open, s.sockets.closed = nil, true
	s.sockets.mu.Unlock()
	var replying []*net.UDPConn
	for _, c := range open {
		if udp, ok := c.(*net.UDPConn); ok && udp.SetReadDeadline(time.Now()) == nil {
			replying = append(replying, udp)
		} else {
			_ = c.Close() // nothing is buffered
		}
	}
	waitWhile(ctx, func(after time.Duration) bool { return len(replying) > 0 && after < lingerTime })
	for _, c := range replying {
		_ = c.Close() // as above
	}
	if len(open) > 0 && s.cfg.Listening != nil {
		s.cfg.Listening(nil)
	}
	waitWhile(ctx, func(time.Duration) bool { return s.sockets.tcp.Load() > 0 })
}
