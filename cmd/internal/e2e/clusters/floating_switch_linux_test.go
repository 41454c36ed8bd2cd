package clusters

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// dropByDefault is a host firewall that accepts only the ports of masters and nodes.
const dropByDefault = `iptables -A INPUT -i lo -j ACCEPT
	iptables -A INPUT ! -p 112 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
	iptables -A INPUT -p tcp -m multiport --dports 7400,7401,7410 -j ACCEPT
	iptables -P INPUT DROP`

func startSwitchedSite(t *testing.T) *floatingSite {
	s := startFloatingSite(t, lab.Switch, "10.204.0.100")
	s.onAll(dropByDefault)
	s.apply(`address = "10.204.0.100"`)
	s.awaitStandbys()
	return s
}

// TestFloatingMaintenanceDrill changes the module and the machines on a switch.
//
//tier:drill 4m
func TestFloatingMaintenanceDrill(t *testing.T) {
	s := startSwitchedSite(t)
	const slow = 6 // longer than a move of the address
	holder := s.arpHolder()
	s.failsNoRequest("an update", slow, s.update)
	s.expectHolder(holder, "an update")
	s.failsNoRequest("a drain and a reboot", slow, func() { s.drainAndReboot(holder) })

	s.failAllChecks()
	s.ignoreOutsider()
	s.followNewMachine()

	former := s.entrance
	s.entrance = "10.204.0.101"
	s.apply(`address = "10.204.0.101"`)
	for _, m := range s.Machines {
		m.Await("! ip address | grep -F " + former)
	}
	s.arpHolder()
	s.destroy()
}

// failAllChecks breaks the health checks of all nodes, while their ingresses keep working.
func (s *floatingSite) failAllChecks() {
	const rule = " OUTPUT -p tcp --dport 80 -j REJECT"
	s.onAll("iptables -I" + rule)
	s.outside.Run("curl -sSf --fail-early --max-time 5 --rate 2/s --header 'Connection: close' 'http://" + s.entrance + "/page?[1-20]'")
	s.arpHolder()
	s.onAll("iptables -D" + rule)
}

// ignoreOutsider runs a forgotten keepalived with the highest priority, whose packets the holder's firewall accepts.
func (s *floatingSite) ignoreOutsider() {
	holder := s.arpHolder()
	holder.Run("iptables -A INPUT -p 112 -j ACCEPT")
	s.outside.Run(`cp outsider.conf /tools
		systemd-run --unit outsider --property RootDirectory=/tools --property MountAPIVFS=yes /usr/sbin/keepalived -n -f /outsider.conf`)
	holder.Await("iptables-save --counters | grep -E '^.[1-9].* INPUT -p (vrrp|112) -j ACCEPT'") // a packet has arrived
	s.outside.Await("pgrep --exact --older 3 keepalived")
	holder.Run("ip address show eth0 | grep -F " + s.entrance)
	s.outside.Run("systemctl stop outsider")
}

// followNewMachine adds an ingress node without an apply, and leaves it as the only one that works.
func (s *floatingSite) followNewMachine() {
	holder, older := s.arpHolder(), s.Machines
	n4 := s.AddMachine("n4", 14)
	n4.Upload(berthOf(s.t, e2e.Root), lab.Program)
	n4.JoinAsNode(older[0])
	s.Machines = append(s.Machines, n4)
	s.awaitStandbys()
	s.expectHolder(holder, "a new machine")
	for _, m := range older {
		m.Unplug()
	}
	s.awaitServed()
	s.expectHolder(n4, "the loss of all other machines")
	for _, m := range older {
		m.Plug()
	}
	s.awaitStandbys()
}

// TestFloatingFailuresDrill breaks the holder of an address on a switch.
//
//tier:drill 8m alone
func TestFloatingFailuresDrill(t *testing.T) {
	s := startSwitchedSite(t)
	s.killPrograms()
	s.partitionEach()
	for i := range 10 {
		holder, what := s.arpHolder(), "a power cut"
		if i%2 == 1 {
			s.onAll("systemctl stop berth-master")
			what += " without masters"
		}
		s.servedWithin(5*time.Second, what, holder.CutPower)
		successor := s.arpHolder()
		holder.Boot()
		s.onAll("systemctl start --no-block berth-master")
		s.awaitStandbys()
		s.expectHolder(successor, "the return of a machine")
	}
}

func (s *floatingSite) killPrograms() {
	for _, victim := range []struct{ name, processes string }{
		{"keepalived", "$(pidof keepalived)"},
		{"its container", "$(ps -o ppid= $(pgrep --oldest --exact keepalived))"},
	} {
		holder := s.arpHolder()
		s.servedWithin(10*time.Second, "a kill of "+victim.name, func() {
			holder.Run("kill -KILL " + victim.processes)
			s.awaitStandbys()
		})
	}

	holder := s.arpHolder()
	const noRestart = "/run/systemd/system/berth-node.service.d/no-restart.conf"
	holder.WriteFile(noRestart, "[Service]\nRestart=no\n")
	holder.Run("systemctl daemon-reload")
	s.servedWithin(10*time.Second, "a kill of the ingress", func() { holder.Run("systemctl kill --kill-whom main --signal KILL berth-node") })
	if s.arpHolder() == holder {
		s.t.Errorf("%s has kept the address without an ingress", holder.Name)
	}
	holder.Run("rm " + noRestart + "; systemctl daemon-reload; systemctl start berth-node")
	s.awaitStandbys()
}

// partitionEach makes each machine claim the address on its own, and ends that while the masters are down.
func (s *floatingSite) partitionEach() {
	for _, m := range s.Machines {
		m.Run(blockVRRP)
		s.awaitARP(2)
		m.Run(unblockVRRP)
		s.arpHolder()

		m.Unplug()
		s.besides(m).Await("berth get node " + m.Name + " | grep -iw lost")
		s.onAll("systemctl stop berth-master")
		m.Plug()
		s.outside.Await("curl -sSf --max-time 2 --rate 1/s 'http://" + m.Address() + "/page?[1-8]'") // outlasts an election
		s.arpHolder()
		s.onAll("systemctl start --no-block berth-master")
		s.awaitStandbys()
	}
}

// awaitARP waits until a number of machines answer arping for the address, and returns them.
func (s *floatingSite) awaitARP(count int) (holders []*lab.Machine) {
	s.t.Helper()
	s.Eventually(fmt.Sprint(count, " machines answer ARP"), func() error {
		// The exit code only says whether there were as many replies as requests.
		out := s.outside.Run("chroot /tools arping -b -w 2 -I eth0 " + s.entrance + " 2>&1 || true")
		holders = slices.DeleteFunc(slices.Clone(s.Machines), func(m *lab.Machine) bool {
			// The hardware address of a machine ends in the same digits as its IP address.
			return !strings.Contains(out, strings.Replace(m.Address(), "10.204.0.", "02:00:00:00:00:", 1))
		})
		if len(holders) != count {
			return fmt.Errorf("arping prints:\n%s", out)
		}
		return nil
	})
	return holders
}

func (s *floatingSite) arpHolder() *lab.Machine {
	s.t.Helper()
	return s.awaitARP(1)[0]
}

func (s *floatingSite) expectHolder(want *lab.Machine, after string) {
	s.t.Helper()
	if got := s.arpHolder(); got != want {
		s.t.Errorf("after %s, %s has the address instead of %s", after, got.Name, want.Name)
	}
}
