package apply

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
)

func (s *site) HostName(context.Context, string) (string, error) { return "", errors.ErrUnsupported }

func (s *site) Resolve(context.Context, string) ([]netip.Addr, error) { return s.resolve() }

// testPaths reports all TCP paths as blocked while the server is.
func (s *server) testPaths(phase string, paths []string) (blocked string) {
	for _, path := range paths {
		if fields := strings.Split(path, ","); s.blocked && phase == "send" && fields[0] == "tcp" {
			blocked += fields[3] + " no answer\n"
		}
	}
	return blocked
}

func (s *site) requireFailure(err error, want string) {
	s.t.Helper()
	if err == nil || !strings.Contains(err.Error()+hintOf(err), want) {
		s.t.Fatalf("got %v, want an error with %q", err, want)
	}
}

func (s *site) joinThroughFirewall() {
	s.config.APIFrom, s.config.SecurityUpdates = []netip.Prefix{}, true
	master, node := s.servers["m1"], s.addServer("n1", object.RoleNode)
	master.address, node.address, node.blocked = "192.0.2.1", "192.0.2.2", true
	s.requireFailure(s.apply(machines.Options{}), "n1 cannot reach TCP port 7400 of m1 at 192.0.2.1")
	if node.joined || !strings.Contains(master.guard, node.address) {
		s.t.Errorf("the node has joined: %t, and the master has the rules %s", node.joined, master.guard)
	}
	node.blocked = false
	s.check(s.apply(machines.Options{}))
	if !node.joined || !node.updates || !master.updates {
		s.t.Error("the node has not joined, or a machine gets no updates")
	}
}

func (s *site) retireAfterDNS() {
	s.block("n1").Roles.Ingress, s.block("n2").Roles.Ingress = true, true
	s.check(s.apply(machines.Options{}))
	s.deploy(`ingress "shop" {
  host = "shop.example"
  path "/" {
    redirect { to = "https://www.shop.example" }
  }
}`)
	s.servers["n1"].address = "192.0.2.1"
	answers := []string{"192.0.2.1", "a failure of the resolver", "192.0.2.2"}
	s.resolve = func() ([]netip.Addr, error) {
		if s.node("n1").Spec.Drain {
			s.t.Error("the drain has begun while DNS led to the node")
		}
		address, err := netip.ParseAddr(answers[0])
		answers = answers[1:]
		return []netip.Addr{address}, err
	}
	s.block("n1").Roles = machines.Roles{}
	s.check(s.apply(machines.Options{}))
	if len(answers) > 0 || s.node("n1") != nil {
		s.t.Errorf("the node remains, or the apply has not waited for %v", answers)
	}
}

func (s *site) changeAddress() {
	s.servers["m1"].flags = "--advertise=localhost"
	host := netip.MustParseAddrPort(s.Address("m1")).Addr().String()
	s.block("m1").Advertise = host
	s.check(s.apply(machines.Options{}))
	if flags := s.servers["m1"].flags; flags != "--advertise="+host {
		s.t.Errorf("the master has the flags %s", flags)
	}
}

// recover simulates a backup of the site's cluster, whose master is already running.
func (s *server) recover(action string) string {
	switch action {
	case "run":
		s.joined, s.recovered, s.running = true, true, s.installed
	case "finish":
		s.recovered = false
	}
	return fmt.Sprintf("Cluster %s, from backup 0123abcd of /store\n", s.site.id)
}

func (s *site) recoverBlankServers() {
	options := machines.Options{Recover: "/store"}
	s.requireFailure(s.apply(options), "The cluster is running")
	master, node := s.servers["m1"], s.addServer("n1", object.RoleNode)
	master.running = ""
	s.requireFailure(s.apply(options), "m1 is not blank")

	master.joined, s.config.ClusterID = false, "another"
	s.requireFailure(s.apply(options), "the directory is bound to another")
	if master.joined {
		s.t.Fatal("the backup of another cluster was recovered")
	}
	s.config.ClusterID = s.id
	s.check(s.apply(options))
	if !node.joined || master.recovered {
		s.t.Error("the recovery has not finished")
	}
}
