package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"
	"golang.org/x/sys/unix"
)

const (
	// receiveBuffer holds a burst of about 20,000 queries; the kernel counts about 800 bytes for
	// each and doubles the given size. Its default holds 250.
	receiveBuffer = 8 << 20
	maxTCP        = 512 // concurrent connections for each address
	// closeTime is longer than other name servers get for an answer.
	closeTime = 4 * time.Second
)

// socket answers queries at one address, over UDP and TCP.
type socket struct {
	addr    netip.AddrPort // with the actual port if 0 was given
	servers []*dns.Server
	over    chan struct{} // has an element when a server has ended
}

// listen answers queries at an address with h.
func (c Config) listen(at netip.AddrPort, h dns.Handler) (*socket, error) {
	packets, err := c.listenUDP(at)
	if err != nil {
		return nil, cannotListen(at, "udp", err)
	}
	if raw, err := packets.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { enlarge(int(fd)) }) // the socket is open
	}
	bound := packets.LocalAddr().(*net.UDPAddr).AddrPort()
	bound = netip.AddrPortFrom(bound.Addr().Unmap(), bound.Port())
	stream, err := c.listenTCP(bound)
	if err != nil {
		packets.Close()
		return nil, cannotListen(at, "tcp", err)
	}
	x := &socket{addr: bound, over: make(chan struct{}, 2), servers: []*dns.Server{
		{PacketConn: packets, Handler: h, UDPSize: safeSize},
		{Listener: netutil.LimitListener(stream, maxTCP), Handler: h, ReadTimeout: 2 * time.Second, IdleTimeout: func() time.Duration { return 5 * time.Second }},
	}}
	for _, s := range x.servers {
		up := make(chan struct{})
		s.NotifyStartedFunc = func() { close(up) }
		ended := make(chan error, 1)
		go func() {
			ended <- s.ActivateAndServe()
			x.over <- struct{}{}
		}()
		select {
		case <-up:
		case err := <-ended:
			x.close()
			packets.Close()
			stream.Close()
			return nil, cannotListen(at, "udp", err)
		}
	}
	return x, nil
}

func (c Config) listenUDP(at netip.AddrPort) (*net.UDPConn, error) {
	if c.ListenUDP != nil {
		return c.ListenUDP(at.String())
	}
	return net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
}

func (c Config) listenTCP(at netip.AddrPort) (*net.TCPListener, error) {
	if c.ListenTCP != nil {
		return c.ListenTCP(at.String())
	}
	return net.ListenTCP("tcp", net.TCPAddrFromAddrPort(at))
}

// enlarge increases the receive buffer for bursts, beyond the system's limit if that is allowed.
func enlarge(fd int) {
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receiveBuffer) != nil {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, receiveBuffer)
	}
}

func (x *socket) ended() bool { return len(x.over) > 0 }

// drain closes the socket after it has answered the queries that it has received. Shutting the TCP server down
// would drop the connections whose query it has not read yet, so they get time to end first.
func (x *socket) drain() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTime)
	defer cancel()
	udp, tcp := x.servers[0], x.servers[1]
	_, _ = tcp.Listener.Close(), udp.ShutdownContext(ctx) // they fail if the servers have ended already
	for range x.servers {
		select {
		case <-x.over:
		case <-ctx.Done():
		}
	}
	x.close()
}

func (x *socket) close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTime)
	defer cancel()
	for _, s := range x.servers {
		_ = s.ShutdownContext(ctx) // fails if it has ended already
	}
}

func cannotListen(at netip.AddrPort, network string, err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("pods cannot resolve names: port %d/%s of %s is used by another process; stop it, or configure it not to use this address", at.Port(), network, at.Addr())
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return fmt.Errorf("pods cannot resolve names: this machine has no address %s (yet)", at.Addr())
	}
	return fmt.Errorf("pods cannot resolve names at %s/%s: %w", at, network, err)
}
