package proxy

import (
	"net/netip"
	"strings"
	"testing"
)

// TestAdmission: a machine whose policy drops everything still answers its pods, other nodes and
// clients of ingresses, but no others.
func TestAdmission(t *testing.T) {
	s := newSite(t)
	s.pods[0].answer(t, "a", "10.77.1.2:8080")
	s.node.answer(t, "names", "10.77.1.1:53")
	s.node.answer(t, "ingress", "192.0.2.1:80")
	s.node.answer(t, "private", "192.0.2.1:81")
	s.node.answer(t, "master", "192.0.2.1:7400")
	s.node.answer(t, "tunnel", "0.0.0.0:8472")
	t.Cleanup(func() {
		s.node.sh(t, "iptables -P INPUT ACCEPT; iptables -P OUTPUT ACCEPT; iptables -P FORWARD ACCEPT")
	})
	s.node.sh(t, "iptables -P INPUT DROP; iptables -P FORWARD DROP")
	before := save(t)
	if got := s.pods[0].askWithin(silence, "udp", "10.77.1.1:53"); got != "timeout" {
		t.Fatalf("the machine's policy drops nothing: %s", got)
	}
	a := &Admission{}
	t.Cleanup(func() { a.Purge() })
	o := Opening{Own: netip.MustParsePrefix("10.77.1.0/24"), Pods: netip.MustParsePrefix("10.77.0.0/16"),
		Nodes: []netip.Addr{netip.MustParseAddr("198.51.100.2")}, Ports: []netip.AddrPort{netip.MustParseAddrPort("0.0.0.0:80"), netip.MustParseAddrPort("192.0.2.9:81")},
		UDPPorts: []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:81")},
		Masters:  []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:7400"), netip.MustParseAddrPort("192.0.2.9:7400")}}
	if err := a.Open(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	check := func(when string) {
		t.Helper()
		for _, c := range []struct {
			what          string
			from          *place
			network, addr string
			want          string
		}{
			{"a pod asks for names", s.pods[0], "udp", "10.77.1.1:53", "names 10.77.1.2"},
			{"a pod asks for names", s.pods[0], "tcp", "10.77.1.1:53", "names 10.77.1.2"},
			{"a pod asks the master on its machine", s.pods[0], "tcp", "192.0.2.1:7400", "master 10.77.1.2"},
			{"a client asks the ingress", s.outside, "tcp", "192.0.2.1:80", "ingress 192.0.2.2"},
			{"a client asks a forwarded port", s.outside, "udp", "192.0.2.1:81", "private 192.0.2.2"},
			{"the node probes a pod", s.node, "tcp", "10.77.1.2:8080", "a 10.77.1.1"},
			{"another node sends wrapped packets", s.far, "udp", "198.51.100.1:8472", "tunnel 198.51.100.2"},
		} {
			if got := c.from.ask(c.network, c.addr); got != c.want {
				t.Errorf("%s, %s by %s: %q, want %q", when, c.what, c.network, got, c.want)
			}
		}
	}
	check("at first")
	for network, addr := range map[string]string{"tcp": "192.0.2.1:81", "udp": "192.0.2.1:8472"} {
		if got := s.outside.askWithin(silence, network, addr); got != "timeout" {
			t.Errorf("somebody from outside reaches %s %s: %s", network, addr, got)
		}
	}
	right := save(t)
	for range 2 {
		if mended, err := a.Ensure(t.Context()); err != nil || len(mended) > 0 {
			t.Errorf("mended what was right: %q, %v", mended, err)
		}
	}
	if a.ipv4.k.nft && !a.ipv4.known {
		t.Error("each Ensure reads all rules though nobody changes any")
	}

	// A firewall reloads and flushes; its owner's policy drops what the node sends, too.
	s.node.sh(t, "iptables -F INPUT; iptables -F OUTPUT; iptables -F BERTH-INPUT; iptables -P OUTPUT DROP")
	mended, err := a.Ensure(t.Context())
	if err != nil || len(mended) != 1 || !strings.Contains(mended[0], "had removed the iptables rules") {
		t.Errorf("mended %q, %v", mended, err)
	}
	if got := s.node.ask("tcp", "10.77.1.2:8080"); got != "a 10.77.1.1" {
		t.Errorf("the node probes a pod though the policy of OUTPUT is to drop: %q", got)
	}
	s.node.sh(t, "iptables -P OUTPUT ACCEPT")
	if now := save(t); now != right {
		t.Errorf("not put right:\n%s\ninstead of\n%s", now, right)
	}
	check("after a flush")

	for range 2 {
		if err := a.Purge(); err != nil {
			t.Fatal(err)
		}
		if after := save(t); after != before {
			t.Errorf("Purge left\n%s\ninstead of\n%s", after, before)
		}
	}
}

func TestIngressIsOpenOnlyAgainstTheDefault(t *testing.T) {
	s := newSite(t)
	s.node.answer(t, "ingress", "0.0.0.0:80")
	a := &Admission{}
	t.Cleanup(func() { a.Purge() })
	if err := a.Open(t.Context(), Opening{Ports: []netip.AddrPort{netip.MustParseAddrPort("0.0.0.0:80")}}); err != nil {
		t.Fatal(err)
	}
	for _, refusal := range []string{"-P INPUT DROP", "-A INPUT -j DROP", "-A INPUT ! -i lo -p tcp --syn -j DROP", "-A INPUT -j last"} {
		s.node.sh(t, "iptables -N stray; iptables -A stray -m addrtype --dst-type LOCAL -j RETURN; iptables -A stray -j DROP; iptables -A INPUT -j stray")
		s.node.sh(t, "iptables -N last; iptables -A last -j DROP; iptables -A INPUT -s 198.51.100.2 -j DROP; iptables "+refusal)
		if _, err := a.Ensure(t.Context()); err != nil {
			t.Error(err)
		}
		visitor, banned := s.outside.ask("tcp", "192.0.2.1:80"), s.far.askWithin(silence, "tcp", "198.51.100.1:80")
		if visitor != "ingress 192.0.2.2" || banned != "timeout" {
			t.Errorf("with %s, a visitor gets %q, and a banned client %q", refusal, visitor, banned)
		}
		s.node.sh(t, "iptables -P INPUT ACCEPT; iptables -F INPUT; iptables -F last; iptables -X last; iptables -F stray; iptables -X stray")
	}
}
