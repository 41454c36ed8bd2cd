package clusters

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// The URLs of the site in testdata/ledger.
const (
	labSite  = "http://site.test/"
	labItems = "http://site.test/items"
)

// startLab returns a lab with a cluster of this source, which runs the site in testdata/ledger.
func startLab(t *testing.T, o lab.Options) *lab.Lab {
	t.Helper()
	needLoopDevices(t)
	l := lab.New(t, o)
	l.Install(berthOf(t, e2e.Root))
	deployLedger(t, l)
	return l
}

func needLoopDevices(t *testing.T) {
	t.Helper()
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		t.Skip("this machine has no loop devices")
	}
}

func deployLedger(t *testing.T, l *lab.Lab) {
	t.Helper()
	e2e.DependOn(t, "testdata/ledger")
	source := realCluster{t: t, tree: e2e.Root}
	n1 := l.Machines[0]
	n1.Upload(source.build("", "./cmd/internal/e2e/clusters/testdata/ledger"), "ledger")
	n1.Upload("testdata/ledger/main.hcl", "site/main.hcl")
	n1.Run("berth image pack ledger --tag lab.test/ledger:1 --out ledger.tar")
	n1.Run("berth image import ledger.tar")
	n1.Run("berth -C site apply --auto-approve")
}

// TestLab takes blank servers to HTTPS with two commands, shares them with a colleague, and upgrades them. It
// then checks that the lab's power cuts, on which the failover drills rely, are silent.
func TestLab(t *testing.T) {
	shareMachine(t)
	s := startSSHSite(t, lab.Options{}, "ledger")
	s.berth(initArguments(s.Machines...))
	s.deploy()

	s.shareWithColleague()
	s.finish(s.workstation.Start(asColleague + "berth " + planMachines))

	s.chooseNewerVersion()
	s.berth(applyMachines)
	s.checkUpgraded(s.Machines...)
	s.awaitShop()

	cutSilently(t, s.Lab, s.Machines[0], s.Balancer)
}

// ledgerMachine returns the machine that has the site's data, and another one.
func ledgerMachine(t *testing.T, l *lab.Lab) (holder, other *lab.Machine) {
	t.Helper()
	node := l.Machines[0].Run("berth get pods -l app=ledger --jq '.items[0].spec.node'")
	i := slices.IndexFunc(l.Machines, func(m *lab.Machine) bool { return m.Name == node })
	if i < 0 {
		t.Fatalf("the ledger runs on %q, which is not a machine of the lab", node)
	}
	return l.Machines[i], l.Machines[(i+1)%len(l.Machines)]
}

// checkStored checks that the site has all confirmed items.
func checkStored(t *testing.T, l *lab.Lab, confirmed []string) {
	t.Helper()
	answer := l.Client.Get(labItems)
	noError(t, answer.Err)
	stored := strings.Fields(answer.Body)
	for _, item := range confirmed {
		if !slices.Contains(stored, item) {
			t.Errorf("%s was confirmed, but is lost", item)
		}
	}
}

// cutSilently cuts the power of a machine that listens on port 80. It checks that an open connection and new ones, of
// the client and of a neighbor, get no answer of any kind.
func cutSilently(t *testing.T, l *lab.Lab, victim, neighbor *lab.Machine) {
	t.Helper()
	address := victim.Address() + ":80"
	open, err := l.Client.Dial(t.Context(), "tcp", address)
	noError(t, err)
	defer open.Close()
	victim.CutPower()

	deadline := time.Now().Add(5 * time.Second) // ARP would fail after three
	noError(t, open.SetDeadline(deadline))
	ctx, cancel := context.WithDeadline(t.Context(), deadline)
	defer cancel()
	var checks sync.WaitGroup
	checks.Go(func() {
		if _, err := open.Read(make([]byte, 1)); !os.IsTimeout(err) {
			t.Errorf("an open connection ends with %v, want a timeout", err)
		}
	})
	checks.Go(func() {
		if _, err := l.Client.Dial(ctx, "tcp", address); !os.IsTimeout(err) {
			t.Errorf("a new connection ends with %v, want a timeout", err)
		}
	})
	const curlTimeout = 28
	_, err = neighbor.Try("ip neighbor flush dev eth0; curl -sS --max-time 5 http://" + address)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != curlTimeout {
		t.Errorf("a neighbor's connection ends with %v, want a timeout", err)
	}
	checks.Wait()
}

// TestLabMachinesDrill checks what each operation keeps of a machine.
//
//tier:drill 20s
func TestLabMachinesDrill(t *testing.T) {
	shareMachine(t)
	l := lab.New(t, lab.Options{Network: lab.Rented})
	expect := func(m *lab.Machine, script, want string) {
		t.Helper()
		if got := m.Run(script); got != want {
			t.Errorf("%s on %s prints %q, want %q", script, m.Name, got, want)
		}
	}
	const (
		marks     = "find /etc /var /run -maxdepth 1 -name mark -printf '%h '"
		address   = "hostname -I | cut -d ' ' -f 1"
		machineID = "cat /etc/machine-id"
	)
	m := l.Machines[0]
	expect(m, "systemctl --failed --no-legend", "")
	m.Run("test -d /sys/fs/cgroup/memory || grep -w memory /sys/fs/cgroup/cgroup.controllers") // pods need it
	id := m.Run(machineID)
	m.Run("touch /etc/mark /var/mark /run/mark; ip link add mark type bridge")

	clone := m.Clone("clone", 21)
	clone.Boot()
	expect(clone, marks, "/etc /var")
	expect(clone, machineID, id)
	expect(clone, address, "203.0.113.21")
	clone.Run("rm /etc/mark /var/mark")
	expect(m, marks, "/etc /var /run")

	m.Run("systemd-run --property 'ExecStop=touch /root/stopped' sleep infinity")
	m.Reboot()
	expect(m, "ls", "stopped")
	expect(m, marks, "/etc /var")
	expect(m, "ip link show type bridge", "")

	m.ChangeAddress(22)
	expect(m, address, "203.0.113.22")
	expect(m, "journalctl --quiet --list-boots | wc -l", "3")

	m.Reinstall()
	expect(m, marks, "")
	expect(m, "hostname", "n1")
	if m.Run(machineID) == id {
		t.Error("the reinstalled machine has its former machine ID")
	}
}
