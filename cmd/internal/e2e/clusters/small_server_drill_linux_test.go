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

// TestSmallServerDrill does to one server with ufw and a small disk what a year would.
//
//tier:drill 8m
func TestSmallServerDrill(t *testing.T) {
	shareMachine(t)
	s := startSSHSite(t, lab.Options{Machines: 1, Disk: "/var/lib/berth"}, "checklist/guestbook")
	s.berth(initArguments(s.Machines[0]))
	s.deploy()
	s.withoutFailedReads(s.releaseMoreThanFits)
	s.withoutFailedReads(s.upgradeToCrashingAgent)
	s.banTheBalancer()
	s.dropForwarding()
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
