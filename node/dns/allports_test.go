package dns

import (
	"net/netip"
	"testing"

	"github.com/miekg/dns"

	"github.com/berthdev/berth/cluster/object"
)

func TestNamesOfServicesWithAllPorts(t *testing.T) {
	out := newOutside(t, records(t, "plain. 60 A 198.51.100.2", "foreign. 60 A 198.51.100.3"))
	clients := &Clients{}
	clients.Add("pod", "shop", loopback)
	s, err := Open(Config{Listen: func() []netip.AddrPort { return []netip.AddrPort{netip.AddrPortFrom(loopback, 0)} }, ResolvConf: "/dev/null", Clients: clients})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	eventually(t, "a port that is free for both UDP and TCP", func() bool {
		_, _ = s.Ensure(t.Context())
		return len(s.Addrs()) == 1
	})
	self, other := ready("self", loopback.String(), map[string]int{"http": 8080}), ready("other", "10.78.1.6", nil)
	self.AllPorts, other.AllPorts = true, true
	w, v := &world{TB: t, s: s, addr: s.Addrs()[0].String()}, new(view).
		service("shop", "kafka", object.ServiceSpec{Address: "10.79.0.1", AllPorts: true, Aliases: []string{"my_broker"}}, self).
		service("shop", "api", object.ServiceSpec{Address: "10.79.0.2", AllPorts: true}, other).
		service("shop", "web", object.ServiceSpec{Address: "10.79.0.3", AllPorts: true, Ports: []object.ServicePort{{Name: "http", Port: 80, Target: "8080"}}}, self).
		service("shop", "plain", object.ServiceSpec{Address: "10.79.0.4"}, self).
		service("team", "foreign", object.ServiceSpec{Address: "10.79.0.5", AllPorts: true})
	v.upstream = []string{out.addr}
	w.apply(v)
	for name, want := range map[string]string{
		"kafka.shop.svc.cluster.local": self.Address,
		"kafka":                        self.Address,
		"my_broker":                    self.Address,
		"API":                          "10.79.0.2",
		"web":                          "10.79.0.3",
		"plain.shop.svc.cluster.local": "10.79.0.4",
		"plain":                        "198.51.100.2",
		"foreign":                      "198.51.100.3",
	} {
		if got := brief(w.ask("udp", name, dns.TypeA)); got != "NOERROR | A "+want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	if m := w.ask("udp", "kafka", dns.TypeAAAA); m.Rcode != dns.RcodeSuccess || len(m.Answer) > 0 {
		t.Errorf("got %s for AAAA, want an empty answer", brief(m))
	}
}
