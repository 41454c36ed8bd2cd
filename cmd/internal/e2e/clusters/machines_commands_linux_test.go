package clusters

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
	"github.com/berthdev/berth/cmd/internal/machines"
)

const (
	// withPassword begins a command of the workstation that knows the sudo password, without having it as an argument.
	withPassword = `sh -c 'BERTH_SUDO_PASSWORD=$(cat /etc/sudo-password) exec "$@"' sh `
	inShop       = "env -C shop " + withPassword
	asColleague  = "runuser -u " + lab.Colleague + " -- env -C /home/" + lab.Colleague + "/shop " + withPassword

	applyMachines = "-C machines apply --auto-approve "
	planMachines  = "-C machines plan --detailed-exitcode "
	machinesFile  = "shop/machines/main.hcl"

	// newerVersion is that of a second build of this source.
	newerVersion = "0.999.0"

	allRoles  = `roles = ["master", "node", "ingress"]`
	nodeRoles = `roles = ["node", "ingress"]`
	noRoles   = `roles = []`
)

// start starts berth on the workstation, in the directory of the application.
func (s *sshSite) start(arguments string) *lab.Process {
	s.t.Helper()
	s.t.Logf("%s berth %s", time.Now().UTC().Format(time.TimeOnly), arguments)
	return s.workstation.Start(inShop + "berth " + arguments)
}

// finish waits for a command that must succeed, and returns its output.
func (s *sshSite) finish(p *lab.Process) string {
	s.t.Helper()
	if code := p.Wait(); code != 0 {
		s.t.Fatalf("the command has ended with %d:\n%s", code, p.Output())
	}
	return p.Output()
}

func (s *sshSite) berth(arguments string) string {
	s.t.Helper()
	return s.finish(s.start(arguments))
}

// refused waits for a command that must fail, and print all of some texts.
func (s *sshSite) refused(p *lab.Process, texts ...string) {
	s.t.Helper()
	if p.Wait() == 0 {
		s.t.Fatalf("the command was not refused:\n%s", p.Output())
	}
	s.contains(p.Output(), texts...)
}

func (s *sshSite) contains(output string, texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			s.t.Errorf("%q is missing from:\n%s", text, output)
		}
	}
}

// query decodes the JSON output of a command.
func (s *sshSite) query(arguments string, result any) {
	s.t.Helper()
	noError(s.t, json.Unmarshal([]byte(s.workstation.Run(inShop+"berth "+arguments+" --json")), result))
}

func (s *sshSite) plannedSteps(flags string) []machines.Step {
	s.t.Helper()
	var plan struct{ Steps []machines.Step }
	s.query("-C machines plan "+flags, &plan)
	return plan.Steps
}

// initArguments returns the first of the two commands.
func initArguments(servers ...*lab.Machine) string {
	arguments := "init --auto-approve --host " + shopHost
	for _, m := range servers {
		arguments += " --machine ops@" + m.Name
	}
	return arguments
}

// deploy runs the second of the two commands, and waits for an answer with a certificate from Pebble.
func (s *sshSite) deploy() {
	s.t.Helper()
	s.berth("apply --auto-approve")
	s.awaitShop()
}

func (s *sshSite) awaitShop() {
	s.t.Helper()
	s.Eventually("the shop answers over HTTPS", func() error { return s.Client.Get(shopURL).Err })
}

// shareWithColleague gives the configuration to a user who has never logged in to the cluster.
func (s *sshSite) shareWithColleague() {
	s.workstation.Run(fmt.Sprintf("cp -r shop /home/%s; chown -R %[1]s /home/%[1]s/shop", lab.Colleague))
}

func (s *sshSite) newerProgram() string {
	return s.build("-X github.com/berthdev/berth/cmd/internal/version.built="+newerVersion, "./cmd/berth")
}

// chooseNewerVersion upgrades the workstation's program, and writes its version into the configuration.
func (s *sshSite) chooseNewerVersion() {
	s.workstation.Upload(s.newerProgram(), lab.Program)
	s.workstation.Run(`sed -i 's/version *= ".*"/version = "` + newerVersion + `"/' ` + machinesFile)
}

// declare replaces the machine blocks, given the attributes of each besides ssh.
func (s *sshSite) declare(blocks map[string]string) {
	text := s.workstation.Run(`sed '/^machine "/,/^}/d' ` + machinesFile)
	for _, name := range slices.Sorted(maps.Keys(blocks)) {
		text += fmt.Sprintf("\nmachine %q {\nssh = \"ops@%[1]s\"\n%s\n}\n", name, blocks[name])
	}
	s.workstation.WriteFile(machinesFile, text)
}

// change applies other machine blocks.
func (s *sshSite) change(flags string, blocks map[string]string) {
	s.t.Helper()
	s.declare(blocks)
	s.berth(applyMachines + flags)
}

// checkUpgraded asks the executables of the running services for their version.
func (s *sshSite) checkUpgraded(servers ...*lab.Machine) {
	s.t.Helper()
	for _, m := range servers {
		for _, unit := range []string{"berth-master", "berth-node"} {
			s.contains(m.Run("/proc/$(systemctl show --value --property MainPID "+unit+")/exe version"), "Berth "+newerVersion+" (")
		}
	}
}
