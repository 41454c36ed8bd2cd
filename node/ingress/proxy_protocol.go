package ingress

import (
	"errors"
	"net"

	"github.com/pires/go-proxyproto"
)

// behindBalancer returns a connection that requires a PROXY header if c comes from a listed load balancer, and
// otherwise nil. The header is read at its first use. Headers of other peers are never interpreted.
func (s *Server) behindBalancer(c net.Conn) *proxyproto.Conn {
	from, ok := c.RemoteAddr().(*net.TCPAddr)
	if !ok || !contains(s.table.Load().balancers, clientOf(from.AddrPort())) {
		return nil
	}
	return proxyproto.NewConn(c, proxyproto.WithPolicy(proxyproto.REQUIRE), proxyproto.ValidateHeader(namesTCPClient))
}

// namesTCPClient refuses a header without an address that allow and deny lists can match. Balancers send their
// health checks as LOCAL, which keeps their own address.
func namesTCPClient(h *proxyproto.Header) error {
	if _, _, ok := h.TCPAddrs(); !ok && !h.Command.IsLocal() {
		return errors.New("the PROXY header does not describe a TCP connection")
	}
	return nil
}

// balancedListener accepts HTTP and HTTPS connections from load balancers and from clients.
type balancedListener struct {
	net.Listener
	s *Server
}

func (l balancedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if proxied := l.s.behindBalancer(c); proxied != nil {
		return proxied, nil
	}
	return c, nil
}
