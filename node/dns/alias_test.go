package dns

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/berthdev/berth/cluster/clustertest/machine"
	"github.com/berthdev/berth/cluster/object"
)

func withAliases() *view {
	return new(view).
		service("meet", "prosody", object.ServiceSpec{Address: "10.79.0.20", Aliases: []string{"xmpp.meet", "my_db", "XMPP.meet.jitsi", "muc.a.b.example", "db", "db-0.db"}}).
		service("meet", "db", object.ServiceSpec{Type: "headless", Aliases: []string{"pg.main"}}, ready("db-0", "10.78.1.6", nil)).
		service("meet", "idle", object.ServiceSpec{Type: "headless", Aliases: []string{"www.example"}}, unready("idle-0", "10.78.1.7")).
		service("shop", "web", object.ServiceSpec{Address: "10.79.0.10", Aliases: []string{"my_db"}})
}

func TestAliasesResolveOnlyInTheirNamespace(t *testing.T) {
	out := newOutside(t, records(t, "www.example. 60 A 198.51.100.2", "muc.a.b.example. 60 A 198.51.100.3"))
	clients := &Clients{}
	s, err := Open(Config{Listen: func() []netip.AddrPort { return []netip.AddrPort{netip.AddrPortFrom(loopback, 0)} }, ResolvConf: "/dev/null", Clients: clients})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	eventually(t, "a port that is free for both UDP and TCP", func() bool {
		_, _ = s.Ensure(t.Context())
		return len(s.Addrs()) == 1
	})
	w, v := &world{TB: t, s: s, addr: s.Addrs()[0].String()}, withAliases()
	v.upstream = []string{out.addr}
	w.apply(v)
	const prosody, missing = "NOERROR | A 10.79.0.20", "NXDOMAIN"
	for _, c := range []struct{ client, name, want string }{
		{"meet", "xmpp.meet.meet.svc.cluster.local", prosody},
		{"meet", "xmpp.MEET.jitsi", prosody},
		{"meet", "muc.a.b.example", prosody},
		{"meet", "pg.main", "NOERROR | A 10.78.1.6"},
		{"meet", "www.example", missing}, // the outside host is no substitute for a service without pods
		{"meet", "db.meet.svc.cluster.local", "NOERROR | A 10.78.1.6"},
		{"meet", "db-0.db.meet.svc.cluster.local", "NOERROR | A 10.78.1.6"},
		{"shop", "my_db.shop.svc.cluster.local", "NOERROR | A 10.79.0.10"},
		{"shop", "my_db.meet.svc.cluster.local", missing},
		{"shop", "muc.a.b.example", "NOERROR | A 198.51.100.3"},
		{"shop", "www.example", "NOERROR | A 198.51.100.2"},
		{"", "my_db.meet.svc.cluster.local", prosody},
		{"", "muc.a.b.example", "NOERROR | A 198.51.100.3"},
	} {
		clients.Retain(nil)
		if c.client != "" {
			clients.Add("pod", c.client, loopback)
		}
		for _, network := range []string{"udp", "tcp"} {
			if got := brief(w.ask(network, c.name, dns.TypeA)); got != c.want {
				t.Errorf("%s for a client in %q over %s: got %s, want %s", c.name, c.client, network, got, c.want)
			}
		}
	}
}

// TestLookupWithGo is the program with Go's resolver that TestResolversFindAliases runs.
func TestLookupWithGo(t *testing.T) {
	name := os.Getenv("BERTH_TEST_LOOKUP")
	if name == "" {
		return
	}
	found, err := (&net.Resolver{PreferGo: true}).LookupHost(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Println(found[0])
}

const lookupInC = `#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
int main(int argc, char **argv) {
	struct addrinfo *found;
	if (getaddrinfo(argv[1], NULL, NULL, &found)) return 2;
	puts(inet_ntoa(((struct sockaddr_in *)found->ai_addr)->sin_addr));
}
`

// TestResolversFindAliases looks aliases up with the search path of pods, through the machine's C library
// and Go's resolver, and through musl if musl-gcc is installed.
func TestResolversFindAliases(t *testing.T) {
	if testing.Short() || !machine.Privileged() {
		t.Skip("needs root: port 53 and a mount namespace")
	}
	for _, tool := range []string{"unshare", "getent", "mount"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	pid, dir := os.Getpid(), t.TempDir()
	at := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 79, byte(pid >> 8), byte(pid)}), 53)
	clients := &Clients{}
	clients.Add("pod", "meet", loopback)
	s, err := Open(Config{Listen: func() []netip.AddrPort { return []netip.AddrPort{at} }, ResolvConf: "/dev/null", Clients: clients})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	v := withAliases()
	v.upstream = []string{newOutside(t, records(t, "muc.a.b.example. 60 A 198.51.100.3")).addr}
	if err := s.Apply(context.Background(), v.build()); err != nil {
		t.Fatal(err)
	}
	conf := filepath.Join(dir, "resolv.conf")
	text := fmt.Sprintf("nameserver %s\nsearch meet.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:3 timeout:2 attempts:3\n", at.Addr())
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	resolvers := map[string][]string{"libc": {"getent", "ahosts"}, "go": {os.Args[0], "-test.run=^TestLookupWithGo$"}}
	if _, err := exec.LookPath("musl-gcc"); err == nil {
		resolvers["musl"] = []string{filepath.Join(dir, "lookup")}
		compile := exec.Command("musl-gcc", "-static", "-o", resolvers["musl"][0], "-x", "c", "-")
		compile.Stdin = strings.NewReader(lookupInC)
		if out, err := compile.CombinedOutput(); err != nil {
			t.Fatalf("musl-gcc: %v\n%s", err, out)
		}
	}
	for resolver, program := range resolvers {
		t.Run(resolver, func(t *testing.T) {
			for _, name := range []string{"my_db", "xmpp.meet", "XMPP.meet.jitsi", "muc.a.b.example"} {
				args := append([]string{"--mount", "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec "$@" "$BERTH_TEST_LOOKUP"`, conf}, program...)
				cmd := exec.Command("unshare", args...)
				cmd.Env = append(os.Environ(), "BERTH_TEST_LOOKUP="+name)
				if out, err := cmd.CombinedOutput(); err != nil || !strings.HasPrefix(string(out), "10.79.0.20") {
					t.Errorf("%s: %v\n%s", name, err, out)
				}
			}
		})
	}
}
