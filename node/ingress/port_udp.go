package ingress

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
	// mostSessions limits the UDP sessions of a node, each of which takes one of its ephemeral ports. A new
	// session then replaces the one that has been idle the longest.
	mostSessions = 16384
	// sessionIdle is how long a session lasts without a datagram in either direction.
	sessionIdle = time.Minute
	// largestDatagram is more than any UDP datagram holds.
	largestDatagram = 64 << 10
)

// sessionKey identifies a UDP session by the socket at which it arrives and the client's address.
type sessionKey struct {
	socket *net.UDPConn
	client netip.AddrPort
}

// session connects a UDP client to one pod. It has its own socket, which shows whom a reply is for.
type session struct {
	key sessionKey
	up  *upstream
	pod *net.UDPConn
}

// sessions are the UDP sessions of all ports.
type sessions struct {
	mu   sync.Mutex
	all  *simplelru.LRU[sessionKey, *session]
	idle time.Duration
}

func newSessions(most int, idle time.Duration) *sessions {
	all, _ := simplelru.NewLRU(most, func(_ sessionKey, x *session) { _ = x.pod.Close() }) // fails only for sizes below 1
	return &sessions{all: all, idle: idle}
}

// use returns a session, or nil, and restarts its idle time.
func (s *sessions) use(key sessionKey) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	x, ok := s.all.Get(key)
	if ok {
		_ = x.pod.SetReadDeadline(time.Now().Add(s.idle)) // the socket is open while it is listed
	}
	return x
}

func (s *sessions) add(x *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = x.pod.SetReadDeadline(time.Now().Add(s.idle)) // the socket is new
	s.all.Add(x.key, x)
}

// end closes a session, unless that has happened already.
func (s *sessions) end(x *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if current, _ := s.all.Peek(x.key); current == x {
		s.all.Remove(x.key)
	}
}

// serveUDP forwards the datagrams of a socket until it is closed, and then ends its sessions.
func (s *Server) serveUDP(socket *net.UDPConn, key portKey) {
	open, closed := context.WithCancel(context.Background())
	defer closed()
	buf := make([]byte, largestDatagram)
	for {
		n, from, err := socket.ReadFromUDPAddrPort(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if errors.Is(err, os.ErrDeadlineExceeded) { // the server is closing, and still passes on replies
			<-s.life.Done()
			return
		}
		if p := s.table.Load().ports[key]; err == nil && p != nil {
			s.forwardUDP(open, p, sessionKey{socket, from}, buf[:n])
		}
	}
}

// forwardUDP sends a datagram to the pod of its session, or drops it. New sessions end with ctx.
func (s *Server) forwardUDP(ctx context.Context, p *port, key sessionKey, datagram []byte) {
	x := s.sessions.use(key)
	allowed := p.front.allows(clientOf(key.client))
	if x != nil && (!allowed || !p.keeps(x.up)) {
		s.sessions.end(x)
		x = nil
	}
	if !allowed {
		p.series.denied.Inc()
		return
	}
	if x == nil {
		if x = s.openSession(ctx, p, key); x == nil {
			p.series.failed.Inc()
			return
		}
	}
	n, err := x.pod.Write(datagram)
	p.series.received.Add(float64(n))
	if err != nil {
		s.sessions.end(x) // the next datagram chooses a pod again
	}
}

// openSession returns a new session, or nil if the port has no pod.
func (s *Server) openSession(ctx context.Context, p *port, key sessionKey) *session {
	up := s.choosePod(p.key, nil)
	if up == nil {
		return nil
	}
	up.endRequest() // a drain does not wait for sessions
	c, err := (&net.Dialer{}).DialContext(ctx, "udp", up.key.address)
	if err != nil {
		s.log.Debug("the ingress cannot open a UDP session", "pod", up.key.pod, "error", err)
		up.active.Add(-1)
		return nil
	}
	x := &session{key: key, up: up, pod: c.(*net.UDPConn)}
	s.sessions.add(x)
	ended := p.series.begin()
	s.ended.Go(func() {
		defer ended()
		defer up.active.Add(-1)
		defer s.sessions.end(x)
		defer context.AfterFunc(ctx, func() { s.sessions.end(x) })()
		for open := true; open; {
			open = receive(x.pod, func(reply []byte) {
				s.sessions.use(key)
				if n, err := key.socket.WriteToUDPAddrPort(reply, key.client); err == nil {
					p.series.sent.Add(float64(n))
				}
			})
		}
	})
	return x
}

var datagrams = sync.Pool{New: func() any { return new([largestDatagram]byte) }}

// receive waits for a datagram and passes it to handle. It holds no buffer while it waits, because most
// sessions are idle. It returns false if the socket is closed, has expired, or the pod has refused a datagram.
func receive(c *net.UDPConn, handle func([]byte)) bool {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	var buf *[largestDatagram]byte
	var n int
	var failed error
	err = raw.Read(func(fd uintptr) (done bool) {
		buf = datagrams.Get().(*[largestDatagram]byte)
		if n, failed = syscall.Read(int(fd), buf[:]); failed != nil {
			datagrams.Put(buf)
		}
		return !errors.Is(failed, syscall.EAGAIN)
	})
	if err != nil || failed != nil {
		return false
	}
	defer datagrams.Put(buf)
	handle(buf[:n])
	return true
}
