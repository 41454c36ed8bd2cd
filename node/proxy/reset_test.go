package proxy

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// connect returns an open connection that a pod has answered.
func (p *place) connect(t *testing.T, network, addr, pod string) net.Conn {
	t.Helper()
	c, err := p.dial(network, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if got := question(c); !strings.HasPrefix(got, pod+" ") {
		t.Fatalf("%s answers %q", addr, got)
	}
	return c
}

func expectEcho(t *testing.T, connections ...net.Conn) {
	t.Helper()
	for _, c := range connections {
		io.WriteString(c, "echo\n")
		if got := question(c); got != "echo" {
			t.Errorf("from %s to %s: %s", c.LocalAddr(), c.RemoteAddr(), got)
		}
	}
}

// expectReset only reads, like a client that waits for an answer.
func expectReset(t *testing.T, connections ...net.Conn) {
	t.Helper()
	for _, c := range connections {
		c.SetDeadline(time.Now().Add(patience))
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNRESET) && !errors.Is(err, unix.ECONNABORTED) {
			t.Errorf("the connection was not reset: %v", err)
		}
	}
}

// clientsOfFar connects a pod, the node and an outside machine to the service.
func (s *site) clientsOfFar(t *testing.T) []net.Conn {
	return []net.Conn{
		s.pods[1].connect(t, "tcp", "10.79.0.5:80", "far"),
		s.node.connect(t, "tcp", "10.79.0.5:80", "far"),
		s.outside.connect(t, "tcp", "192.0.2.1:30080", "far"),
	}
}

// route makes a pod the only endpoint of a service with session affinity.
func (s *site) route(t *testing.T, pod object.Endpoint) {
	service := web()
	service.Spec.Affinity = "client_ip"
	s.apply(t, []*object.Service{service}, []*object.Endpoints{newEndpoints("web", pod)})
}

func TestConnectionsSurviveASwitchOfTheSelector(t *testing.T) {
	s := newSite(t)
	s.serveAll(t)
	s.route(t, podFar)
	clients := s.clientsOfFar(t)
	for range 2 { // the second time as a restarted agent
		s.route(t, podA)
		later := s.services.sessions.next(time.Now().Add(time.Hour), true, s.services.builder.layout, s.services.builder.memo)
		if err := s.services.runPass(later); err != nil {
			t.Fatal(err)
		}
		expectEcho(t, clients...)
		s.services = newServices()
	}
}

func TestConnectionsToALostPodAreReset(t *testing.T) {
	for name, lose := range map[string]func(*object.NetworkView){
		"abandoned": func(v *object.NetworkView) { v.Abandoned = []string{"n2"} },
		"removed":   func(v *object.NetworkView) { v.Nodes = v.Nodes[:1] },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.serveAll(t)
			s.services.Namespaces = fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), s.pods[1].tid)
			s.route(t, podFar)
			clients := append(s.clientsOfFar(t),
				s.pods[0].connect(t, "tcp", "10.79.0.5:80", "far"), // its socket is out of reach, as without SOCK_DESTROY
				s.pods[1].connect(t, "tcp", "10.77.2.2:8080", "far"),
				s.node.connect(t, "tcp", "10.77.2.2:8080", "far"))
			datagrams := s.pods[1].connect(t, "udp", "10.79.0.5:53", "far")
			unaffected := []net.Conn{s.pods[1].connect(t, "tcp", "10.77.1.2:8080", "a"), s.far.connect(t, "tcp", "10.77.1.3:8080", "b")}

			lose(s.view)
			s.route(t, podFar) // the last endpoint stays ready
			expectEcho(t, clients...)

			s.far.sh(t, "iptables -A INPUT -j DROP")
			connecting := make(chan string, 1)
			go func() { connecting <- s.pods[1].ask("tcp", "10.79.0.5:80") }()
			until(t, "a client is connecting", func() bool { return leading(t, "10.77.2.2:8080")[tcpSynSent] == 1 })
			s.route(t, podA)
			expectReset(t, clients...)
			for _, got := range []string{<-connecting, question(datagrams)} {
				if !strings.HasPrefix(got, "a ") {
					t.Errorf("a client has not moved to the other pod: %s", got)
				}
			}
			s.far.sh(t, "iptables -F INPUT")
			expectEcho(t, unaffected...)
		})
	}
}
