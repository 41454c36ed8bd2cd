package clusters

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// TestSmallServerDrill does to one server with ufw, 1 GB of memory and a small disk what a year would.
//
//tier:drill 8m alone
func TestSmallServerDrill(t *testing.T) {
	shareMachine(t)
	s := startSSHSite(t, lab.Options{Machines: 1, Disk: "/var/lib/berth", Network: lab.Rented}, "checklist/guestbook")
	n1 := s.Machines[0]
	n1.LimitMemory("960M")
	n1.Run("ufw limit 22/tcp; ufw --force enable")
	t.Log(s.berth(initArguments(n1) + " --with postgresql"))
	s.deployWithDatabase()
	for range 7 {
		s.berth("get pods")
		s.berth(planMachines)
	}
	s.withoutFailedReads(s.releaseMoreThanFits)
	s.withoutFailedReads(s.updateRuntime)
	s.withoutFailedReads(s.upgradeToCrashingAgent)
	s.reportUpkeep()
	s.admitOnlyChosenClients()
	s.bootWithAnotherAddress()
	s.banTheBalancer()
	s.closeIngress()
	s.dropForwarding()
	s.revokeOwnLogin()
}

// releaseMoreThanFits stores twelve times 120 MiB, with 900 MiB free.
func (s *sshSite) releaseMoreThanFits() {
	n1 := s.Machines[0]
	n1.Run("cd /var/lib/berth; fallocate -l $(($(df -m --output=avail . | tail -n 1) - 900))M other-data")
	s.workstation.Run("echo 'COPY assets /' >>shop/Dockerfile")
	for range 12 {
		s.workstation.Run("head -c 60M /dev/urandom >shop/assets")
		s.berth("apply --auto-approve --skip-steps")
	}
	s.workstation.Await("berth -C shop history 2>&1 | grep 'were deleted: 11, 10, '")
	s.refused(s.start("rollback 11 --auto-approve"), "Apply the source of that release")
	s.berth("rollback --auto-approve")
	n1.Run("rm /var/lib/berth/other-data")
}

// crashingProgram builds a newer version whose agent panics.
func (s *sshSite) crashingProgram() string {
	const source = `package main
import "os"
func init() { if len(os.Args) > 2 && os.Args[1]+" "+os.Args[2] == "node run" { panic("planted in the agent") } }
`
	root, err := filepath.Abs(e2e.Root)
	noError(s.t, err)
	dir := s.t.TempDir()
	writeFile(s.t, dir+"/crash.go", source)
	writeFile(s.t, dir+"/overlay.json", fmt.Sprintf(`{"Replace": {%q: %q}}`, root+"/cmd/berth/crash.go", dir+"/crash.go"))
	once(s.t, e2e.Root, "env", "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+dir+"/overlay.json", "make", "build", "VERSION="+newerVersion, "BIN="+dir+"/berth")
	return dir + "/berth"
}

func (s *sshSite) upgradeToCrashingAgent() {
	working := strings.Fields(s.berth("version"))[1]
	s.workstation.Upload(s.crashingProgram(), lab.Program)
	s.workstation.Run(fmt.Sprintf("sed -i s/%s/%s/ %s", working, newerVersion, machinesFile))
	s.refused(s.start(applyMachines), "has returned to Berth "+working, "planted in the agent", "To go back")
	s.berth("wait node/n1")

	s.workstation.Run(fmt.Sprintf("sed -i s/%s/%s/ %s", newerVersion, working, machinesFile))
	s.berth(applyMachines)
	s.berth(planMachines)
}

func (s *sshSite) banTheBalancer() {
	n1 := s.Machines[0]
	visit := "curl -sS --max-time 3 -o /dev/null http://" + n1.Address() + lab.HealthPath
	for _, policy := range []string{"deny", "reject"} {
		s.Balancer.Await(visit)
		n1.Run("ufw allow 22/tcp; ufw default " + policy + "; ufw --force enable; ufw prepend deny from " + s.Balancer.Address())
		s.Balancer.Await("! " + visit)
		s.Eventually("another client is served", func() error { return s.Client.Get("http://" + n1.Address() + lab.HealthPath).Err })
		n1.Run("ufw delete deny from " + s.Balancer.Address())
	}
}

func (s *sshSite) dropForwarding() {
	n1 := s.Machines[0]
	const advice = "berth describe node/n1 | grep 'nft insert rule inet filter forward'"
	n1.Run("! " + advice)
	n1.Run("nft add table inet filter; nft 'add chain inet filter forward { type filter hook forward priority 0; policy drop; }'")
	n1.Await(advice)
}

// updateRuntime replaces the programs below the running pods, and restarts the services as needrestart would.
func (s *sshSite) updateRuntime() {
	s.Machines[0].Run("dpkg --install /srv/packages/containerd_*.deb /srv/packages/runc_*.deb; systemctl restart berth-master berth-node")
	s.berth("wait node/n1")
	s.workstation.Run("echo 'ENV RUNTIME=updated' >>shop/Dockerfile")
	s.berth("apply --auto-approve --skip-steps --reason 'the rollback is over'")
}

func (s *sshSite) reportUpkeep() {
	s.Machines[0].Run("touch -d '8 days ago' /run/reboot-required")
	s.workstation.Await("berth status | grep -F 'berth -C machines apply --reboot needed'")
	s.workstation.Await(`berth top nodes --jq '.. | .disk_contents? | objects | .images > 100e6 and .volumes > 10e6 and .logs > 0' | grep true`)
	s.t.Log(s.berth("top nodes"))
}

func (s *sshSite) revokeOwnLogin() {
	s.shareWithColleague() // the last administrator cannot be revoked
	s.finish(s.workstation.Start(asColleague + "berth " + applyMachines))
	s.berth("cert revoke admin")
	s.refused(s.start("get pods"), "revoked")
	s.berth(applyMachines)
	s.berth("get pods")
}

func (s *sshSite) bootWithAnotherAddress() {
	n1 := s.Machines[0]
	s.sql("INSERT INTO items SELECT generate_series(1, 1000)")
	former := n1.Address()
	n1.ChangeAddress(21)
	s.Balance(n1)
	s.Eventually("the shop stores an item", func() error { return s.Client.Write(shopURL + "/items").Err })
	s.awaitOpenPorts(s.Balancer, n1.Address(), "22 80 443")

	for _, home := range []string{"/root", "/home/" + lab.Colleague} {
		s.workstation.Run(fmt.Sprintf("cd %s; sed -i s/%s/%s/ .ssh/hosts/n1 .ssh/known_hosts", home, former, n1.Address()))
	}
	s.withoutFailedReads(func() { s.contains(s.berth(applyMachines), fmt.Sprintf("advertise = %q -> %q", former, n1.Address())) })
	s.contains(s.sql("SELECT count(*) FROM items WHERE length(name) <= 4"), "1000")
	s.checkMembers("n1", "n1")
}

// closeIngress leaves the web ports to the owner's rules.
func (s *sshSite) closeIngress() {
	n1 := s.Machines[0]
	s.change("", map[string]string{"n1": allRoles + "\nnode_flags = [\"--ingress-closed\"]"})
	n1.Run("ufw allow proto tcp from " + s.Balancer.Address() + " to any port 443")
	s.awaitOpenPorts(s.Balancer, n1.Address(), "22 443")
}
