package proxy

import (
	"net/netip"
	"testing"
)

func TestPortGuard(t *testing.T) {
	s := newSite(t)
	s.node.answer(t, "api", "0.0.0.0:7400")
	s.node.answer(t, "ssh", "0.0.0.0:22")
	before := save(t)
	var guard PortGuard
	var admission Admission
	ports := []GuardedPort{{Port: 7400, From: []netip.Prefix{netip.MustParsePrefix("198.51.100.2/32"), netip.MustParsePrefix("::/0")}}}
	opening := Opening{Ports: []netip.AddrPort{netip.MustParseAddrPort("0.0.0.0:80")}}
	ensure := func() {
		t.Helper()
		if err := admission.Open(t.Context(), opening); err != nil {
			t.Fatal(err)
		}
		if err := guard.Ensure(t.Context(), ports); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(what, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}

	ensure()
	expect("a stranger", s.outside.askWithin(silence, "tcp", "192.0.2.1:7400"), "timeout")
	expect("another port", s.outside.ask("tcp", "192.0.2.1:22"), "ssh 192.0.2.2")

	s.node.sh(t, "iptables -t mangle -F; iptables -F INPUT; iptables -A INPUT -j DROP")
	ensure()
	expect("a member behind a firewall", s.far.ask("tcp", "198.51.100.1:7400"), "api 198.51.100.2")
	ensure()
	if guard.ipv4.k.nft && !(guard.ipv4.known && guard.ipv6.known && admission.ipv4.known) {
		t.Error("the rules are written again and again")
	}

	s.node.sh(t, "iptables -D INPUT -j DROP; iptables -A INPUT -s 198.51.100.2 -j DROP")
	ensure()
	expect("a banned source", s.far.askWithin(silence, "tcp", "198.51.100.1:7400"), "timeout")
	expect("a stranger after a flush", s.outside.askWithin(silence, "tcp", "192.0.2.1:7400"), "timeout")

	s.node.sh(t, "iptables -D INPUT -s 198.51.100.2 -j DROP")
	ports, opening = nil, Opening{}
	ensure()
	expect("the rules at the end", save(t), before)
}
