package clusters

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

const masterData = "/var/lib/berth/master"

// TestHalfAliveMasterDrill makes a release while the master that a node watches keeps its connections, but gets no
// more changes. If the node stayed with it, its ingress would send requests to pods that no longer exist.
func TestHalfAliveMasterDrill(t *testing.T) {
	if os.Getenv("DRILLS") == "" {
		t.Skip("make drills runs it")
	}
	const (
		cutRaft = "for end in sport dport; do iptables -w -t raw %s PREROUTING -p tcp --$end 7401 -j DROP; done"
		hang    = "fsfreeze --freeze " + masterData
		resume  = "fsfreeze --unfreeze " + masterData
	)
	shareMachine(t)
	l := startLab(t, lab.Options{})
	for _, m := range l.Machines {
		giveMasterADisk(m)
		t.Cleanup(func() { m.Try(resume) }) // a process that waits for a frozen disk cannot be killed
	}
	for _, c := range []struct {
		name, fault, repair string
		leader              bool
	}{
		{name: "a follower is cut from the other masters", fault: fmt.Sprintf(cutRaft, "-I"), repair: fmt.Sprintf(cutRaft, "-D")},
		{name: "the disk of a follower hangs", fault: hang, repair: resume},
		{name: "the disk of the leader hangs", fault: hang, repair: resume, leader: true},
	} {
		t.Log(c.name)
		leader := l.Machines[0].Run("berth master list --jq '.[] | select(.leader) | .name'")
		i := slices.IndexFunc(l.Machines, func(m *lab.Machine) bool { return (m.Name == leader) == c.leader })
		victim, other := l.Machines[i], l.Machines[(i+1)%len(l.Machines)]
		attachNode(other, victim)
		reads := l.Client.StartReads(labSite)
		l.AwaitHealthy(reads)

		victim.Run(c.fault)
		other.Await("berth token create --role node") // a disk hangs only when it is written
		victim.Await(masterHealth(victim, 503))
		other.Run("berth rollout restart deployment/web --pin-images off")
		other.Run("berth rollout status deployment/web")
		l.AwaitHealthy(reads)

		victim.Run(c.repair)
		victim.Await(masterHealth(victim, 200))
		l.AwaitHealthy(reads)
		all := reads.Stop()
		t.Logf("%d of %d requests have failed.", len(all.Failed()), len(all))
		for _, failed := range all.Failed() {
			t.Errorf("%s: %s", c.name, failed)
		}
	}
}

// masterHealth returns a script that succeeds if the health check of a master has a status.
func masterHealth(m *lab.Machine, status int) string {
	return fmt.Sprintf("curl -sk --max-time 10 -o /dev/null -w '%%{http_code}' https://%s:7400/healthz | grep %d", m.Address(), status)
}

// giveMasterADisk moves the data of a master to a file system of its own.
func giveMasterADisk(m *lab.Machine) {
	m.Run("systemctl stop berth-master")
	m.Run("mkfs.ext4 -q -d " + masterData + " /var/master.ext4 1G")
	m.Run("mount -o loop /var/master.ext4 " + masterData)
	m.Run("systemctl start berth-master")
	m.Await(masterHealth(m, 200))
}

// attachNode restarts an agent so that its watches go to one master. It then learns the other masters from that one.
func attachNode(node, master *lab.Machine) {
	node.Run(fmt.Sprintf(`sed -i -E 's/--join[= ][^ "]+/--join=%s:7400/' /etc/berth/node.env`, master.Address()))
	node.Run("systemctl restart berth-node")
	node.Await(fmt.Sprintf(`[ $(ss -Htnp dst %s:7400 | grep -c "pid=$(systemctl show -P MainPID berth-node),") -ge 4 ]`, master.Address()))
}
