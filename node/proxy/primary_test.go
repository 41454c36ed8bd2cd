package proxy

import (
	"errors"
	"fmt"
	"net"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// promote gives the service at 10.79.0.5 a primary, or none. Another service at 10.79.0.6 always leads to podFar.
func (s *site) promote(t *testing.T, primary ...object.Endpoint) {
	other, service := web(), web()
	other.Name, other.Spec.Address, other.Spec.Type = "other", "10.79.0.6", "cluster"
	service.Spec.Role, service.Spec.Affinity = object.ServiceRolePrimary, "client_ip"
	s.services.Namespaces = fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), s.pods[1].tid)
	s.apply(t, []*object.Service{other, service}, []*object.Endpoints{newEndpoints("other", podFar), newEndpoints("web", primary...)})
}

func TestConnectionsToAFormerPrimaryAreReset(t *testing.T) {
	for name, meanwhile := range map[string]func(*testing.T, *site){
		"at once":                      func(*testing.T, *site) {},
		"after a gap":                  func(t *testing.T, s *site) { s.promote(t) },
		"after a restart of the agent": func(_ *testing.T, s *site) { s.services = newServices() },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.serveAll(t)
			s.promote(t, podFar)
			clients := s.clientsOfFar(t)
			unaffected := []net.Conn{s.pods[1].connect(t, "tcp", "10.77.2.2:8080", "far"), s.pods[1].connect(t, "tcp", "10.79.0.6:80", "far")}
			meanwhile(t, s)
			s.promote(t, podFar)
			expectEcho(t, clients...)

			meanwhile(t, s)
			s.promote(t, podA)
			expectReset(t, clients...)
			expectEcho(t, unaffected...)
			s.pods[1].connect(t, "tcp", "10.79.0.5:80", "a")
		})
	}
}

func TestClientsStopConnectingToADeadPrimary(t *testing.T) {
	s := newSite(t)
	s.serveAll(t)
	s.far.sh(t, "iptables -A INPUT -j DROP")
	for _, successor := range [][]object.Endpoint{{podA}, nil} {
		s.promote(t, podFar)
		result := make(chan error, 1)
		go func() {
			_, err := s.pods[1].dial("tcp", "10.79.0.5:80")
			result <- err
		}()
		until(t, "a client is connecting", func() bool { return leading(t, "10.77.2.2:8080")[tcpSynSent] == 1 })
		s.promote(t, successor...)
		if err := <-result; !errors.Is(err, unix.ECONNABORTED) {
			t.Errorf("with the successor %v, the client has waited for its next attempt: %v", successor, err)
		}
	}
}
