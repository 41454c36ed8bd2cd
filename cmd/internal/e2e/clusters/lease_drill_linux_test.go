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

// Scripts for a machine that runs testdata/writer.
const (
	writerLog    = "/mnt/share/*/log"
	bystanderPID = "pgrep -xf '/writer /dev/null'"
	leaseGuard   = "pgrep -x berth-lease"
)

// TestLeaseDrill disturbs the node of a single writer in several ways. The writer's log must never interleave with that
// of its replacement, and the pods on the other nodes must keep running.
//
//tier:drill 4m alone
func TestLeaseDrill(t *testing.T) {
	const (
		start = "systemctl start berth-node"
		// This is what systemctl freeze does, which refuses to work beside cgroup v1.
		freezer   = "$(find /sys/fs/cgroup -path '*/berth-node.service/cgroup.freeze')"
		partition = "iptables -w -t raw %[1]s PREROUTING -i eth0 -j DROP; iptables -w -t raw %[1]s OUTPUT -o eth0 -j DROP"
	)
	shareMachine(t)
	l := lab.New(t, lab.Options{})
	l.Install(berthOf(t, e2e.Root))
	deployWriter(t, l)
	writers := []string{awaitWriter(l, "")}

	before := bystanders(l, nil)
	for _, m := range l.Machines {
		m.Run("mkdir /run/systemd/system/berth-node.service.d")
		m.Run(`printf '[Service]\nRestart=no\n' >/run/systemd/system/berth-node.service.d/drill.conf; systemctl daemon-reload`)
		for _, replaceGuard := range []string{"systemctl restart berth-node", "kill -KILL $(" + leaseGuard + ")"} {
			former := m.Run(leaseGuard)
			m.Run(replaceGuard)
			m.Await(leaseGuard + " && test ! -e /proc/" + former)
		}
	}
	if after := bystanders(l, nil); !slices.Equal(before, after) {
		t.Errorf("restarts of agents and guards have changed the processes of pods from %v to %v", before, after)
	}

	for _, c := range []struct{ name, fault, repair string }{
		{"the agent is stopped", "systemctl stop berth-node", start},
		{"the agent, containerd and the shims are killed", "systemctl kill --signal KILL berth-node", start},
		{"the agent, containerd and the shims are frozen", "echo 1 >" + freezer, "echo 0 >" + freezer},
		{"the agent gets SIGSTOP", "systemctl kill --kill-whom main --signal STOP berth-node", "systemctl kill --signal CONT berth-node"},
		{"the machine is cut off", fmt.Sprintf(partition, "-I"), fmt.Sprintf(partition, "-D")},
	} {
		former := writers[len(writers)-1]
		victim := l.Machines[slices.IndexFunc(l.Machines, func(m *lab.Machine) bool { return strings.HasPrefix(former, m.Name+"/") })]
		before, began := bystanders(l, victim), time.Now()
		victim.Run(c.fault)
		writers = append(writers, awaitWriter(l, former))
		took := time.Since(began).Round(time.Second)
		t.Logf("%s: the replacement serves after %s", c.name, took)
		if took > time.Minute {
			t.Errorf("%s: the replacement must serve within a minute", c.name)
		}

		victim.Run(c.repair)
		victim.Await(bystanderPID)
		if got := strings.Fields(victim.Run("cut -d ' ' -f 1 " + writerLog + " | uniq | head -20")); !slices.Equal(got, writers) {
			t.Fatalf("%s: the log has sections of %v, want %v", c.name, got, writers)
		}
		if got := victim.Run("grep -c '" + former + " signalled' " + writerLog + " || true"); got != "1" {
			t.Errorf("%s: the former writer got its stop signal %s times", c.name, got)
		}
		if after := bystanders(l, victim); !slices.Equal(before, after) {
			t.Errorf("%s: the processes of pods on healthy nodes have changed from %v to %v", c.name, before, after)
		}
	}

	// This loss of a master also needs an election, and closes no connection.
	name := l.Machines[0].Run("berth master list --jq '.[] | select(.leader) | .name'")
	i := slices.IndexFunc(l.Machines, func(m *lab.Machine) bool { return m.Name == name })
	leader, survivor := l.Machines[i], l.Machines[(i+1)%len(l.Machines)]
	before = bystanders(l, leader)
	leader.CutPower()
	survivor.Await("berth get nodes | grep -w lost")
	if after := bystanders(l, leader); !slices.Equal(before, after) {
		t.Errorf("the loss of the leader has changed the processes of pods on other nodes from %v to %v", before, after)
	}
	leader.Boot()
	leader.Await(bystanderPID + " && " + leaseGuard)
}

// deployWriter applies testdata/writer. Its network storage is one loop device, which all machines can mount because
// they share a kernel.
func deployWriter(t *testing.T, l *lab.Lab) {
	t.Helper()
	e2e.DependOn(t, "testdata/writer")
	n1 := l.Machines[0]
	n1.Run("mkfs.ext4 -q /var/share.ext4 64M")
	n1.Run("mount --mkdir -o loop /var/share.ext4 /mnt/share")
	device := n1.Run("findmnt --noheadings --output SOURCE /mnt/share")
	for _, m := range l.Machines[1:] {
		m.Run("mount --mkdir " + device + " /mnt/share")
	}
	source := realCluster{t: t, tree: e2e.Root}
	n1.Upload(source.build("", "./cmd/internal/e2e/clusters/testdata/writer"), "writer")
	n1.Upload("testdata/writer/main.hcl", "site/main.hcl")
	n1.Run("berth image pack writer --tag lab.test/writer:1 --out writer.tar")
	n1.Run("berth image import writer.tar")
	n1.Run("berth -C site apply --auto-approve")
}

// awaitWriter returns the identity of the writer, once a client reaches another one than former.
func awaitWriter(l *lab.Lab, former string) string {
	var answer lab.Result
	l.Eventually("a new writer serves", func() error {
		if answer = l.Client.Get(labSite); answer.Err == nil && answer.Body == former {
			return fmt.Errorf("%s still answers", former)
		}
		return answer.Err
	})
	return answer.Body
}

// bystanders returns the process IDs of the daemon set on all machines except one, which may be nil.
func bystanders(l *lab.Lab, except *lab.Machine) (pids []string) {
	for _, m := range l.Machines {
		if m != except {
			pids = append(pids, m.Run(bystanderPID))
		}
	}
	return pids
}
