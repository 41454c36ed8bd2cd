package clusters

import (
	"fmt"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// membershipDrill joins and removes the machines of a lab by hand.
type membershipDrill struct {
	*lab.Lab
	t          *testing.T
	n1, n2, n3 *lab.Machine
}

const (
	leaveCommand   = "berth cluster leave --auto-approve"
	withAllRoles   = " --roles master,node,ingress"
	servicePIDs    = "systemctl show --value -p MainPID berth-master berth-node"
	rolesOfMachine = `berth cluster facts --jq '.roles | join(",")'`
)

//tier:drill 2m20s
func TestMembershipDrill(t *testing.T) {
	l := lab.New(t, lab.Options{})
	d := membershipDrill{l, t, l.Machines[0], l.Machines[1], l.Machines[2]}
	for _, m := range l.Machines {
		m.Upload(berthOf(t, e2e.Root), lab.Program)
	}
	d.joinRepeatedly()
	d.changeRoles()
	d.interrupt()
	d.leaveWithData()
	d.loseMasters()
}

// join returns the command that joins with a new token.
func (d membershipDrill) join(via *lab.Machine, tokenFlags string) string {
	return "berth cluster join " + via.Address() + " --token " + via.Run("berth token create "+tokenFlags)
}

func (d membershipDrill) prints(m *lab.Machine, script, want string) {
	d.t.Helper()
	if got := m.Run(script); got != want {
		d.t.Errorf("%s on %s prints %q, want %q", script, m.Name, got, want)
	}
}

func (d membershipDrill) refuses(m *lab.Machine, script, want string) {
	d.t.Helper()
	if _, err := m.Try(script); err == nil || !strings.Contains(err.Error(), want) {
		d.t.Errorf("%s on %s ends with %v, want %q", script, m.Name, err, want)
	}
}

// isClean asks the system for the remains of a membership.
func (d membershipDrill) isClean(m *lab.Machine) {
	d.t.Helper()
	d.prints(m, "grep -rls 'PRIVATE KEY' /var/lib/berth /root/.berth /home || true; find /var/lib/berth /etc/berth -type f ! -name '.*' ! -path '*/audit-*'", "")
	d.prints(m, "{ ip link; ip route; iptables-save; ip6tables-save; cut -d ' ' -f 2 /proc/mounts; } | grep -i -e berth -e '10[.]7[89][.]' || true", "")
	m.Await("! cat /proc/[0-9]*/comm | grep -e berth -e ledger -e shim -e '^exe'")
	d.prints(m, "find /etc/systemd/system -type l -name 'berth*'", "")
}

func (d membershipDrill) joinRepeatedly() {
	printed := d.n1.Run(`berth cluster create --jq '.tokens[0].command | ltrimstr("sudo ")'`)
	d.n2.Run(printed + " --node-flag=--label=zone=b")
	d.prints(d.n1, "berth get nodes -l berth/ingress=true,zone=b --jq '.items[].meta.name'", "n2")
	before := d.n2.Run(servicePIDs)
	d.n2.Run(printed)
	for _, token := range []string{"--role master", "--role node", "--role node --name n2", "--role master --ttl 1ms"} {
		d.n2.Run(d.join(d.n1, token))
		d.n2.Run(d.join(d.n1, token) + withAllRoles)
	}
	d.n2.Run("cd /etc/systemd/system && sed -i s,/usr/local/bin,/former, berth-master.service && echo '# edited' >>berth-node.service")
	d.n2.Run("berth cluster configure")
	d.prints(d.n2, "systemctl cat berth-master berth-node | grep -e edited -e former", "# edited")

	d.n3.Run("useradd -m pat && SUDO_USER=pat berth cluster create --no-tokens --network-mode wireguard")
	d.n3.Run("grep -r 'PRIVATE KEY' /home/pat")
	d.refuses(d.n2, d.join(d.n3, "--role master"), "another cluster")
	d.prints(d.n2, servicePIDs, before)
	d.refuses(d.n3, leaveCommand, "only master")
	d.refuses(d.n3, leaveCommand+" --local", "no majority")
	d.n3.Run("SUDO_USER=pat " + leaveCommand + " --destroy-cluster")
	d.isClean(d.n3)

	version := d.n1.Run("berth version --jq .berth")
	d.prints(d.n2, "berth cluster facts --jq '[.services[].running_version] | unique[]'", version)
	d.prints(d.n2, "berth master list --jq 'map(.version) | unique[]'", version)
}

func (d membershipDrill) changeRoles() {
	d.n3.Run(d.join(d.n1, "--role master"))
	d.prints(d.n3, rolesOfMachine, "master")
	d.refuses(d.n3, d.join(d.n1, "--role node --ttl 1ms"), "expired")
	d.n3.Run(d.join(d.n1, "--role node"))
	d.n3.Run(leaveCommand + " --roles node")
	d.n3.Run(d.join(d.n1, "--role node"))
	d.n3.Run(leaveCommand + " --roles master")
	d.prints(d.n3, rolesOfMachine, "node")
	d.n3.Run(leaveCommand) // it has no login now
	d.isClean(d.n3)
	d.n3.Run(d.join(d.n1, "--role node --name n3"))
	d.n3.Run(d.join(d.n1, "--role master") + withAllRoles)
	d.n1.Run("berth master remove n3")
	d.n3.Run("systemctl stop berth-node && " + leaveCommand + " --local")
	d.isClean(d.n3)
}

// interrupt kills each command later and later, until it succeeds.
func (d membershipDrill) interrupt() {
	const killed = "for t in $(seq 0.03 0.01 0.4) $(seq 0.5 0.3 3); do timeout -s KILL $t %s && break; done; %[1]s"
	d.n3.Run(fmt.Sprintf(killed, d.join(d.n1, "--role master")+withAllRoles))
	d.n3.Run(fmt.Sprintf(killed, leaveCommand))
	d.isClean(d.n3)
	d.prints(d.n1, "berth master list --jq length; berth get nodes --jq '.items | length'", "2\n2")
	d.n3.Run(d.join(d.n1, "--role master") + withAllRoles)
}

func (d membershipDrill) leaveWithData() {
	source := realCluster{t: d.t, tree: e2e.Root}
	d.n1.Upload(source.build("", "./cmd/internal/e2e/clusters/testdata/ledger"), "ledger")
	d.n1.Upload("testdata/ledger/main.hcl", "site/main.hcl")
	d.n1.Run("sed -i '/class = /d' site/main.hcl") // the volume is then in the node's data directory
	d.n1.Run("berth image pack ledger --tag lab.test/ledger:1 --out ledger.tar && berth image import ledger.tar")
	d.n1.Run("berth node cordon n1 && berth -C site apply --auto-approve")
	writes := d.Client.StartWrites(labItems)
	d.AwaitHealthy(writes)
	holder, _ := ledgerMachine(d.t, d.Lab)
	d.t.Log(holder.Run(leaveCommand))
	holder.Await("! cat /proc/[0-9]*/comm | grep ledger")
	d.t.Log(holder.Run(d.join(d.n1, "--role master") + withAllRoles))
	d.AwaitHealthy(writes)
	checkStored(d.t, d.Lab, writes.Stop().Confirmed())

	holder.Run("systemctl stop berth-node && " + leaveCommand + " --destroy-data") // its pods are still running
	d.isClean(holder)
	holder.Run(d.join(d.n1, "--role master") + withAllRoles)
}

func (d membershipDrill) loseMasters() {
	d.n1.Run("systemctl stop berth-master && mv /var/lib/berth/master /var/lib/berth/away && systemctl start berth-master")
	d.n1.Await("journalctl -u berth-master | grep 'has lost the data'")
	d.n1.Run("systemctl stop berth-master && mv -T /var/lib/berth/away /var/lib/berth/master && berth cluster create")
	d.n2.Await("berth master list --jq 'all(.alive)' | grep true")
	d.n1.Run(leaveCommand)
	d.n1.Run(d.join(d.n2, "--role master") + withAllRoles)

	d.n3.CutPower()
	d.n1.Await("berth token create --role node")
	d.refuses(d.n1, "berth node drain n2", "1 working master")
	d.n1.Await("berth master list --jq 'all(.alive)' | grep false")
	d.refuses(d.n2, leaveCommand, "too few")
	d.refuses(d.n2, leaveCommand+" --local", "no majority")
	d.n2.Shutdown()
	d.refuses(d.n1, "berth get nodes", "lost their majority")
}
