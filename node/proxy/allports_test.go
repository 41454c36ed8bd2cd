package proxy

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

func withAllPorts(pods ...object.Endpoint) ([]*object.Service, []*object.Endpoints) {
	svc := newService("web", "10.79.0.5", portHTTP, object.ServicePort{Name: "missing", Port: 9000, Protocol: "tcp"})
	svc.Spec.AllPorts = true
	for i := range pods {
		pods[i].AllPorts = true
	}
	return []*object.Service{svc}, []*object.Endpoints{newEndpoints("web", pods...)}
}

func TestServiceForwardsAllPorts(t *testing.T) {
	s := newSite(t)
	s.serveAll(t)
	s.pods[0].answer(t, "other", "10.77.1.2:9000")
	leadTo := func(pods ...object.Endpoint) {
		services, endpoints := withAllPorts(pods...)
		s.apply(t, services, endpoints)
	}
	check := func(from *place, network, port, want string) {
		t.Helper()
		if got := from.ask(network, "10.79.0.5:"+port); got != want {
			t.Errorf("%s port %s: got %q, want %q", network, port, got, want)
		}
	}
	leadTo(podA)
	for _, network := range []string{"tcp", "udp"} {
		check(s.pods[1], network, "8080", "a 10.77.1.3")
		check(s.pods[0], network, "8080", "a 10.77.1.1")
	}
	check(s.pods[1], "tcp", "80", "a 10.77.1.3")
	check(s.pods[1], "udp", "9000", "other 10.77.1.3")
	check(s.pods[1], "tcp", "9000", "connection refused")
	if mended, err := s.services.Ensure(t.Context()); err != nil || len(mended)+len(s.services.printed) > 0 {
		t.Errorf("iptables has other rules than were written: %v, %v, %v", mended, s.services.printed, err)
	}

	ping, err := s.pods[1].dial("ip4:1", "10.79.0.5")
	if err != nil {
		t.Fatal(err)
	}
	defer ping.Close()
	_ = ping.SetDeadline(time.Now().Add(patience))
	_, _ = ping.Write([]byte{8, 0, 0xf7, 0xff, 0, 0, 0, 0})
	packet := make([]byte, 100)
	if _, err := ping.Read(packet); err != nil || packet[20] != 0 {
		t.Errorf("got no echo reply: %v, %v", packet, err)
	}

	flow, err := s.pods[1].dial("udp", "10.79.0.5:8080")
	if err != nil {
		t.Fatal(err)
	}
	defer flow.Close()
	before := question(flow)
	leadTo(podFar)
	if after := question(flow); before != "a 10.77.1.3" || after != "far 10.77.1.3" {
		t.Errorf("a UDP flow reached %q and then %q", before, after)
	}

	leadTo()
	check(s.pods[1], "tcp", "8080", "connection refused")

	services, _ := withAllPorts()
	s.apply(t, services, []*object.Endpoints{newEndpoints("web", podA)}) // as for a pod with host_network
	check(s.pods[1], "tcp", "80", "a 10.77.1.3")
	check(s.pods[1], "tcp", "8080", "connection refused")
}

func TestAllPortsForgetConnectionsToRemovedPods(t *testing.T) {
	var b builder
	var s sessions
	now := time.Unix(1, 0)
	for _, stopping := range [][]object.Endpoint{{podA}, nil} {
		services, endpoints := withAllPorts(podB)
		endpoints[0].Spec.Leaving = stopping
		_, changes := b.build(testLayout, services, endpoints)
		s.recordLeft(changes, now)
	}
	k := s.next(now.Add(goneTime), true, testLayout, b.memo)
	for pod, want := range map[string]bool{"10.77.1.2:5672": true, "10.77.1.3:5672": false} {
		c := connection{protocol: unix.IPPROTO_TCP, to: netip.MustParseAddrPort("10.79.0.5:5672"), pod: netip.MustParseAddrPort(pod)}
		if got := k.ends(&c); got != want {
			t.Errorf("the connection to %s is deleted: %v, want %v", pod, got, want)
		}
	}
}

func TestHostPortIsReachableOnlyAtItsAddress(t *testing.T) {
	s := newSite(t)
	s.serveAll(t)
	s.node.sh(t, "echo 1 > /proc/sys/net/ipv4/ip_forward")
	h := &HostPorts{Range: netip.MustParsePrefix("10.77.1.0/24"), Bridge: "br0"}
	t.Cleanup(func() {
		if err := h.Purge(); err != nil {
			t.Error(err)
		}
	})
	bind := func(address string) error {
		return h.Forward("a", netip.MustParseAddr("10.77.1.2"), []object.ContainerPort{
			{Port: 8080, Protocol: "tcp", HostPort: 81, HostAddress: address}, {Port: 8080, Protocol: "udp", HostPort: 81, HostAddress: address}})
	}
	for _, bound := range []string{"192.0.2.1", "127.0.0.1"} {
		if err := bind(bound); err != nil {
			t.Fatal(err)
		}
		for address, from := range map[string]*place{"127.0.0.1": s.node, "127.0.0.2": s.node, "192.0.2.1": s.outside, "10.77.1.1": s.pods[1]} {
			for _, network := range []string{"tcp", "udp"} {
				if got := from.ask(network, address+":81"); strings.HasPrefix(got, "a ") != (address == bound) {
					t.Errorf("bound to %s, %s to %s gives %q", bound, network, address, got)
				}
			}
		}
	}
	s.outside.sh(t, "ip addr flush dev lo; echo 1 > /proc/sys/net/ipv4/conf/eth0/route_localnet; ip route add 127.0.0.1 via 192.0.2.1")
	if got := s.outside.askWithin(silence, "tcp", "127.0.0.1:81"); got != "timeout" {
		t.Errorf("a neighbour with a route to the node's loopback address got %q", got)
	}
	if err := bind("192.0.2.9"); err == nil || !strings.Contains(err.Error(), "not an address of this node") {
		t.Errorf("got %v for an address that the node does not have", err)
	}
}
