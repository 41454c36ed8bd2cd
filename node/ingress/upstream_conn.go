package ingress

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/node/internal/lostpods"
)

// abandonLostPods resets the connections to the pods that are lost or replaced as primaries in a view; s.mu is held.
func (s *Server) abandonLostPods(v *object.NetworkView) {
	loss, _ := s.lostPods.Update(v)
	for u := range s.leaving {
		primary := u.followService(v)
		at, err := netip.ParseAddrPort(u.key.address)
		if err == nil && (loss.Has(at.Addr()) || primary.Replaces(at.Addr())) {
			u.abandon()
		}
	}
}

// followService records a new name of the upstream's service, and returns the service's primary, if it has one.
func (u *upstream) followService(v *object.NetworkView) lostpods.Primary {
	s, ok := findService(v, object.Ref{Kind: object.KindService, Namespace: u.namespace(), Name: u.service})
	if !ok {
		return nil
	}
	u.service = s.Name
	endpoints, _ := find(v.Endpoints, object.Ref{Kind: object.KindEndpoints, Namespace: s.Namespace, Name: s.Name})
	primary, _ := lostpods.PrimaryOf(s, endpoints)
	return primary
}

// podConn is a connection that is reset when its pod is lost.
type podConn struct {
	*net.TCPConn
	unregister func() bool
}

func (c *podConn) Close() error {
	c.unregister()
	return c.TCPConn.Close()
}

// dial connects to the pod.
func (u *upstream) dial(ctx context.Context) (*podConn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(u.life, cancel)()
	d := net.Dialer{Timeout: u.connectTimeout()}
	c, err := d.DialContext(ctx, "tcp", u.key.address)
	if err != nil {
		return nil, &connectError{err}
	}
	tcp := c.(*net.TCPConn)
	return &podConn{tcp, context.AfterFunc(u.life, func() { reset(tcp) })}, nil
}

func (u *upstream) dialHTTP(ctx context.Context, _, _ string) (net.Conn, error) {
	c, err := u.dial(ctx)
	if err != nil {
		return nil, err
	}
	switch u.key.protocol {
	case "h2c":
		c.failWhenStalled()
	case "http":
		return newAnsweringConn(c), nil
	}
	return c, nil
}

// detectStalls returns a request that calls failWhenStalled if its TLS connection turns out to use HTTP/2.
func detectStalls(r *http.Request) *http.Request {
	trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		if c, ok := got.Conn.(*tls.Conn); ok && !got.Reused && c.ConnectionState().NegotiatedProtocol == "h2" {
			c.NetConn().(*podConn).failWhenStalled()
		}
	}}
	return r.WithContext(httptrace.WithClientTrace(r.Context(), trace))
}

// failWhenStalled makes the kernel end an HTTP/2 connection whose packets are not acknowledged. All requests share
// that connection, and would wait for its next retransmission long after the path has recovered. HTTP/2 pings are
// no alternative, because gRPC servers disconnect clients that send them often. Other protocols do not get this
// timeout, because it would also end an upload that the pod does not read for a while.
func (c *podConn) failWhenStalled() {
	// The calls fail only if the connection is closed. Several keep-alive probes must fit into the timeout, or the
	// loss of a single one would end an idle stream.
	_ = c.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: timing.PathFailure / 3, Interval: time.Second})
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timing.PathFailure.Milliseconds()))
		})
	}
}

// gaveUp reports whether a request has failed because this node has ended its connection. The rules for services
// may abort the socket before the ingress has applied the same view.
func (u *upstream) gaveUp(err error) bool {
	return u.life.Err() != nil || errors.Is(err, unix.ECONNABORTED) || errors.Is(err, unix.ETIMEDOUT)
}

// repeatable reports whether a request may be sent again although a pod may have received it.
func repeatable(r *http.Request) bool {
	if r.Body != nil {
		return false
	}
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return true
	}
	return r.Header.Get("Idempotency-Key") != ""
}
