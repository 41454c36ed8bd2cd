package clusters

import (
	"fmt"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// TestPathsDrill founds a cluster behind firewalls, and then moves its site to another server.
//
//tier:drill 3m
func TestPathsDrill(t *testing.T) {
	shareMachine(t)
	s := startSSHSite(t, lab.Options{}, "checklist/guestbook")
	s.BalanceByHealth()
	n1, n2, n3 := s.Machines[0], s.Machines[1], s.Machines[2]
	runOnEach("ufw allow 22/tcp; ufw --force enable", s.Machines)

	dropOnArrival(n1, "tcp dport 7400")
	dropOnArrival(n2, "udp dport 8472")
	create := s.start(initArguments(n1, n2))
	s.refused(create, "n2 cannot reach TCP port 7400 of n1", "n1 cannot reach UDP port 8472 of n2", `network_mode = "vxlan"`)
	if count := strings.Count(create.Output(), " port 7410 of ") + strings.Count(create.Output(), " port 8472 of n1"); count > 0 {
		t.Errorf("open paths are reported:\n%s", create.Output())
	}
	runOnEach("test ! -e /var/lib/berth/master; nft delete table inet provider", s.Machines[:2])
	s.berth(initArguments(n1, n2))
	s.deploy()
	s.checkMembers("n1", "n1 n2")

	s.declare(map[string]string{"n1": noRoles, "n2": nodeRoles, "n3": allRoles})
	n1.Run("nft add table inet filter; nft 'add chain inet filter input { type filter hook input priority 0; }'; nft add rule inet filter input ip saddr " + n3.Address() + " drop")
	s.refused(s.start(applyMachines), "n3 cannot reach TCP port 7401 of n1")
	n3.Run("test ! -e /var/lib/berth/master")
	n1.Run("nft delete table inet filter")

	s.pointShopTo(n1)
	s.withoutFailedReads(func() {
		move := s.start(applyMachines)
		if !move.RunsUntil(func() bool { return strings.Contains(move.Output(), "waiting: DNS still sends") }) {
			t.Fatalf("the apply has not waited:\n%s", move.Output())
		}
		s.workstation.Run("curl -fsS " + shopURL)
		s.contains(move.Output(), shopHost+".  A  "+n3.Address())
		s.pointShopTo(n3)
		t.Log(s.finish(move))
	})
	s.checkMembers("n3", "n2 n3")
	n1.Run("! iptables-save | grep BERTH")
	n3.Run("ufw disable")
	s.awaitOpenPorts(n1, n3.Address(), "22 80 443")
	s.awaitOpenPorts(n2, n3.Address(), "22 80 443 7400 7401 7410")

	t.Log("the apply outlasts its tunnel through the machine that it shuts out")
	s.workstation.Run(`echo '  ProxyCommand sh -c "sleep 2; exec ssh -W %h:%p ops@balancer"' >>.ssh/hosts/n3`) // n2 connects first
	s.declare(map[string]string{"n2": noRoles, "n3": allRoles})
	s.finish(s.workstation.Start("env -C shop BERTH_SSH_SHARE=0 " + withPassword + "berth " + applyMachines))
	s.checkMembers("n3", "n3")
}

// dropOnArrival drops packets before iptables sees them, as a provider's firewall does.
func dropOnArrival(m *lab.Machine, match string) {
	m.Run("nft add table inet provider; nft 'add chain inet provider in { type filter hook prerouting priority -500; }'; nft add rule inet provider in iif eth0 " + match + " drop")
}

// pointShopTo changes the address that the workstation's resolver returns for the site.
func (s *sshSite) pointShopTo(m *lab.Machine) {
	s.workstation.Run(fmt.Sprintf("sed -i 's/.* %s$/%s %[1]s/' /etc/hosts", shopHost, m.Address()))
}

// awaitOpenPorts waits until a machine can connect to exactly some of the ports on which a server listens.
func (s *sshSite) awaitOpenPorts(from *lab.Machine, address, want string) {
	s.t.Helper()
	scan := `for port in 22 80 443 7400 7401 7410; do timeout 2 bash -c ": <>/dev/tcp/` + address + `/$port && echo $port" 2>/dev/null || :; done | xargs`
	s.Eventually(fmt.Sprintf("%s reaches the ports %q of %s", from.Name, want, address), func() error {
		if got := from.Run(scan); got != want {
			return fmt.Errorf("it reaches %q", got)
		}
		return nil
	})
}

// admitOnlyChosenClients looks at a rented server from the balancer, which is not a member.
func (s *sshSite) admitOnlyChosenClients() {
	const ipv6, balancerRange = "2001:db8:11::2", "2001:db8:10::/64"
	n1 := s.Machines[0]
	setClients := func(list string) {
		s.workstation.Run("sed -i 's|api_from = .*|api_from = " + list + "|' " + machinesFile)
		s.berth(applyMachines)
	}
	expect := func(overIPv4, overIPv6 string) {
		s.t.Helper()
		s.awaitOpenPorts(s.Balancer, n1.Address(), overIPv4)
		s.awaitOpenPorts(s.Balancer, ipv6, overIPv6)
	}
	setClients(`["` + balancerRange + `"]`)
	expect("22 80 443", "22 80 443 7400 7410")
	n1.Run("ufw prepend deny from " + balancerRange)
	s.awaitOpenPorts(s.Balancer, ipv6, "")
	n1.Run("ufw delete deny from " + balancerRange + "; ufw disable")
	setClients("null")
	expect("22 80 443 7400 7401 7410", "22 80 443 7400 7401 7410")
	setClients("[]")
	n1.Run("nft flush ruleset")
	expect("22 80 443", "22 80 443")
}
