package ingress

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// acceptPause is the delay after a listener has failed, as when the process has no file descriptors left.
const acceptPause = 100 * time.Millisecond

// serveTCP forwards the connections of a listener until it is closed. Open connections outlive the listener.
func (s *Server) serveTCP(l *net.TCPListener, key portKey) {
	for {
		c, err := l.AcceptTCP()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			s.log.Debug("the ingress cannot accept a connection", "address", l.Addr(), "error", err)
			time.Sleep(acceptPause)
		default:
			s.goTCP(func() { s.forwardTCP(c, key) })
		}
	}
}

// goTCP runs a listener or a connection, for which closePorts waits.
func (s *Server) goTCP(f func()) {
	s.sockets.tcp.Add(1)
	s.ended.Go(func() {
		defer s.sockets.tcp.Add(-1)
		f()
	})
}

// forwardTCP checks a client and connects it to a pod. It resets a connection that it does not forward.
func (s *Server) forwardTCP(c *net.TCPConn, key portKey) {
	defer reset(c) // no effect once relay has closed it
	defer context.AfterFunc(s.life, func() { reset(c) })()
	var in net.Conn = c
	if proxied := s.behindBalancer(c); proxied != nil {
		if proxied.ProxyHeader() == nil {
			return
		}
		in = proxied
	}
	p := s.table.Load().ports[key]
	from, ok := in.RemoteAddr().(*net.TCPAddr)
	if p == nil || !ok {
		return
	}
	client := clientOf(from.AddrPort())
	if !p.front.allows(client) {
		p.series.denied.Inc()
		return
	}
	if limit := p.front.connections; limit != nil {
		if !limit.enter(client) {
			p.series.limited.Inc()
			return
		}
		defer limit.leave(client)
	}
	pod, up := s.dialTCP(key)
	if pod == nil {
		p.series.failed.Inc()
		return
	}
	defer up.active.Add(-1)
	defer p.series.begin()()
	defer pod.unregister()
	s.relay(c, pod.TCPConn, in, p.series)
}

// dialTCP connects to a pod of a port, and tries others if that fails. It returns nil if none answers.
func (s *Server) dialTCP(key portKey) (*podConn, *upstream) {
	var tried []*upstream
	for len(tried) <= portRetries {
		up := s.choosePod(key, tried)
		if up == nil {
			break
		}
		if len(tried) > 0 {
			s.metrics.retries.Inc()
		}
		c, err := up.dial(s.life)
		up.endRequest() // a drain does not wait for open connections
		if err == nil {
			return c, up
		}
		s.log.Debug("the ingress cannot connect to a pod", "pod", up.key.pod, "error", err)
		up.active.Add(-1)
		up.avoid(s.life)
		tried = append(tried, up)
	}
	return nil, nil
}

// relay copies in both directions until both have ended, and closes the connections. The end of one
// direction is passed on as a half-close. An error is passed on as a reset, so that the other side does
// not take a truncated stream for a complete one. TCP keep-alive, which Go enables, finds dead peers.
// input is what the client sends, without a PROXY header.
func (s *Server) relay(client, pod *net.TCPConn, input io.Reader, series *portSeries) {
	abort := func() {
		reset(client)
		reset(pod)
	}
	defer context.AfterFunc(s.life, abort)()
	pass := func(to *net.TCPConn, from io.Reader, bytes prometheus.Counter) {
		_, err := io.Copy(countingWriter{to, bytes}, from)
		if err != nil || to.CloseWrite() != nil {
			abort()
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() { pass(pod, input, series.received) })
	pass(client, pod, series.sent)
	wg.Wait()
	_, _ = client.Close(), pod.Close() // they fail only after abort
}

// reset closes a connection with a TCP reset, unless it is closed already.
func reset(c *net.TCPConn) {
	if c.SetLinger(0) == nil {
		_ = c.Close()
	}
}

// countingWriter counts the bytes that it writes.
type countingWriter struct {
	w     io.Writer
	bytes prometheus.Counter
}

func (c countingWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.bytes.Add(float64(n))
	return n, err
}
