package ingress

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/berthdev/berth/cluster/object"
)

// forwarding is a world with the ingress "in", which forwards one port to the service "app".
type forwarding struct {
	*world
	protocol string
	at       netip.AddrPort
	sockets  atomic.Pointer[[]Socket]
}

var forwardedPorts atomic.Int32

// newForwarding uses a loopback address of this process alone, so that the port is free.
func newForwarding(t *testing.T, protocol string) *forwarding {
	pid := os.Getpid()
	host := netip.AddrFrom4([4]byte{127, 80, byte(pid >> 8), byte(pid)})
	f := &forwarding{protocol: protocol, at: netip.AddrPortFrom(host, uint16(21000+forwardedPorts.Add(1)))}
	f.world = newWorld(t, func(c *Config) {
		c.HTTP, c.HTTPS = []string{host.String() + ":0"}, nil
		c.Listening = func(s []Socket) { f.sockets.Store(&s) }
	})
	f.services["app"] = &object.Service{Meta: meta(object.KindService, "app"), Spec: object.ServiceSpec{Type: "cluster", Ports: []object.ServicePort{{Name: "http", Port: 80, Protocol: protocol}}}}
	return f
}

func (f *forwarding) forward(spec object.IngressSpec) {
	spec.Ports = []object.IngressPort{{Name: "p", Port: int(f.at.Port()), Protocol: f.protocol, Service: "app"}}
	f.ingress("in", spec)
	f.apply()
}

func (f *forwarding) series() *portSeries {
	return f.s.portSeries(portLabels{"shop/in", "p", f.protocol})
}

func (f *forwarding) dial() net.Conn {
	f.t.Helper()
	c, err := net.Dial(f.protocol, f.at.String())
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	return c
}

// refused reports whether a new TCP connection is reset, which may happen before the dial returns.
func (f *forwarding) refused() bool {
	c, err := net.Dial("tcp", f.at.String())
	if err == nil {
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(time.Minute))
		if _, err = c.Write([]byte("?")); err == nil {
			_, err = c.Read(make([]byte, 100))
		}
	}
	return errors.Is(err, syscall.ECONNRESET)
}

// leave makes a pod a stopping one, and another the only ready one.
func (f *forwarding) leave(old, ready string) {
	f.service("app", map[string]string{"new": ready})
	f.endpoints["app"].Spec.Leaving = []object.Endpoint{endpoint("old", old)}
	f.apply()
}

// asks sends a text and checks which pod repeats it.
func asks(t *testing.T, c net.Conn, pod string) {
	t.Helper()
	buf := make([]byte, 100)
	_, err := c.Write([]byte("hi"))
	if n, failed := c.Read(buf); err != nil || failed != nil || string(buf[:n]) != pod+":hi" {
		t.Fatalf("got %q, want an answer of %s: %v", buf[:n], pod, errors.Join(err, failed))
	}
}

// tcpPod repeats what it receives after its name, and says "bye" when the client has finished sending.
func tcpPod(t *testing.T, name string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				for buf := make([]byte, 100); ; {
					n, err := c.Read(buf)
					if err != nil {
						fmt.Fprint(c, "bye")
						return
					}
					if string(buf[:n]) == "crash" {
						reset(c.(*net.TCPConn))
					}
					fmt.Fprintf(c, "%s:%s", name, buf[:n])
				}
			}()
		}
	}()
	return l.Addr().String()
}

func udpPod(t *testing.T, name string) string {
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	go func() {
		for buf := make([]byte, largestDatagram); ; {
			n, from, err := c.ReadFrom(buf)
			if err != nil {
				return
			}
			_, _ = c.WriteTo(fmt.Appendf(nil, "%s:%s", name, buf[:n]), from)
		}
	}()
	return c.LocalAddr().String()
}

func TestTCPConnectionsOutliveTheirPodsEndpointAndHalfClose(t *testing.T) {
	f, old := newForwarding(t, "tcp"), tcpPod(t, "old")
	f.service("app", map[string]string{"old": old})
	f.forward(object.IngressSpec{})
	c := f.dial()
	asks(t, c, "old")
	f.leave(old, tcpPod(t, "new"))
	if err := f.s.Drain(t.Context()); err != nil {
		t.Fatal(err)
	}
	asks(t, c, "old")
	second := f.dial()
	asks(t, second, "new")

	_ = c.(*net.TCPConn).CloseWrite()
	if rest, err := io.ReadAll(c); err != nil || string(rest) != "bye" {
		t.Errorf("after a half-close: %q, %v", rest, err)
	}
	fmt.Fprint(second, "crash")
	if _, err := io.ReadAll(second); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the pod's reset arrived as %v", err)
	}
	s := f.series()
	waitFor(t, "the end of both connections", func() bool { return testutil.ToFloat64(s.active) == 0 })
	if n, in, out := testutil.ToFloat64(s.forwarded), testutil.ToFloat64(s.received), testutil.ToFloat64(s.sent); n != 2 || in != 11 || out != 21 {
		t.Errorf("counted %v connections, %v bytes received and %v sent", n, in, out)
	}
}

func TestTCPPortsTryOtherPodsAndApplyLimits(t *testing.T) {
	f := newForwarding(t, "tcp")
	f.forward(object.IngressSpec{})
	if !f.refused() {
		t.Error("a port without pods kept a connection")
	}
	dead := netip.AddrPortFrom(f.at.Addr(), 20999).String()
	f.service("app", map[string]string{"a": dead, "b": tcpPod(t, "b")})
	f.forward(object.IngressSpec{ConnectionLimit: 2})
	first := f.dial()
	asks(t, first, "b")
	asks(t, f.dial(), "b")
	f.forward(object.IngressSpec{ConnectionLimit: 2, Allow: []string{"127.0.0.0/8"}}) // the count is kept
	if !f.refused() {
		t.Error("a third connection passed a limit of two")
	}
	first.Close()
	waitFor(t, "room for another connection", func() bool { return !f.refused() })
	for _, spec := range []object.IngressSpec{{Allow: []string{"10.0.0.0/8"}}, {Deny: []string{"127.0.0.0/8"}}} {
		if f.forward(spec); !f.refused() {
			t.Errorf("allow %v and deny %v let the client pass", spec.Allow, spec.Deny)
		}
	}
}

func TestOnlyPortsThatTheIngressHoldsAreReported(t *testing.T) {
	f := newForwarding(t, "udp")
	other, err := net.ListenPacket("udp", f.at.String())
	if err != nil {
		t.Fatal(err)
	}
	f.forward(object.IngressSpec{})
	if _, err := f.s.Ensure(t.Context()); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("(process %d)", os.Getpid())) || f.sockets.Load() != nil {
		t.Fatalf("with the port in use: %v, %v", err, f.sockets.Load())
	}
	other.Close()
	if _, err := f.s.Ensure(t.Context()); err != nil || fmt.Sprint(*f.sockets.Load()) != fmt.Sprint([]Socket{{"udp", f.at}}) {
		t.Fatalf("with the port free: %v, %v", err, f.sockets.Load())
	}
	delete(f.ingresses, "in")
	f.apply()
	if left := *f.sockets.Load(); len(left) > 0 {
		t.Errorf("still open: %v", left)
	}
	if _, err := f.s.Ensure(t.Context()); err != nil || testutil.CollectAndCount(f.s.metrics.ports.connections) > 0 {
		t.Errorf("the metrics of a removed port remain, or Ensure failed: %v", err)
	}
}

func TestAnIngressWithOnlyPortsClaimsNoHost(t *testing.T) {
	f := newForwarding(t, "tcp")
	f.service("web", map[string]string{"web-1": pod(t, "web-1")})
	f.ingress("in", object.IngressSpec{}) // the older one
	f.ingress("rest", object.IngressSpec{Paths: []object.IngressPath{{Path: "/", Service: "web"}}})
	f.forward(object.IngressSpec{Deny: []string{"0.0.0.0/0"}})
	f.get("any.example", "/").want(t, http.StatusOK, "web-1")
}

func TestUDPSessionsStayWithTheirPodUntilItIsGone(t *testing.T) {
	f, old, next := newForwarding(t, "udp"), udpPod(t, "old"), udpPod(t, "new")
	f.service("app", map[string]string{"old": old})
	f.forward(object.IngressSpec{})
	c := f.dial()
	asks(t, c, "old")
	f.leave(old, next)
	asks(t, c, "old")
	asks(t, f.dial(), "new")
	f.service("app", map[string]string{"new": next})
	f.apply()
	asks(t, c, "new")

	large, buf := strings.Repeat("x", 60000), make([]byte, largestDatagram)
	fmt.Fprint(c, large)
	if n, err := c.Read(buf); err != nil || string(buf[:n]) != "new:"+large {
		t.Errorf("a large datagram came back with %d bytes: %v", n, err)
	}
	f.forward(object.IngressSpec{Deny: []string{"127.0.0.0/8"}})
	fmt.Fprint(c, "hi")
	s := f.series()
	waitFor(t, "the end of the denied session", func() bool { return testutil.ToFloat64(s.denied) == 1 && testutil.ToFloat64(s.active) == 1 })
}

func TestUDPSessionsAreBoundedAndExpire(t *testing.T) {
	f := newForwarding(t, "udp")
	f.s.sessions = newSessions(2, time.Hour)
	f.service("app", map[string]string{"a": udpPod(t, "a")})
	f.forward(object.IngressSpec{})
	busy, s := f.dial(), f.series()
	for range 5 {
		asks(t, busy, "a")
		asks(t, f.dial(), "a")
	}
	waitFor(t, "two sessions", func() bool { return testutil.ToFloat64(s.active) == 2 })
	if n := testutil.ToFloat64(s.forwarded); n != 6 {
		t.Errorf("%v sessions were opened: the busy one was not kept", n)
	}
	f.s.sessions.mu.Lock()
	f.s.sessions.idle = time.Millisecond
	f.s.sessions.mu.Unlock()
	fmt.Fprint(busy, "hi")
	waitFor(t, "the expiry of a session", func() bool { return testutil.ToFloat64(s.active) == 1 })
}

func TestUnreadyPodsGetRequestsOnlyIfNoneIsReady(t *testing.T) {
	w := newWorld(t)
	w.ingress("in", object.IngressSpec{Paths: []object.IngressPath{{Path: "/", Service: "web"}}})
	pods := map[string]string{"a": pod(t, "a"), "b": pod(t, "b")}
	for _, want := range []string{"b", "a"} {
		w.service("web", pods)
		w.endpoints["web"].Spec.Ready[0].Unready = true
		w.apply()
		for range 4 {
			if got := w.get("any.example", "/").saw(t).Pod; got != want {
				t.Errorf("pod %s answered instead of %s", got, want)
			}
		}
		delete(pods, "b")
	}
}

func TestPortsOnAllAddressesLeaveOutLoopbackAndTheGateway(t *testing.T) {
	s := &Server{cfg: Config{HTTP: []string{":80"}, HTTPS: []string{"192.0.2.7:443"}}}
	all, err := s.portAddresses()
	given := netip.MustParseAddr("192.0.2.7")
	if err != nil || !slices.Contains(all, given) || slices.ContainsFunc(all, netip.Addr.IsLoopback) {
		t.Fatalf("got %v, %v", all, err)
	}
	for _, a := range all {
		s.cfg.Gateway = a
		if got, _ := s.portAddresses(); slices.Contains(got, a) != (a == given) {
			t.Errorf("with the gateway %s: %v", a, got)
		}
	}
}
