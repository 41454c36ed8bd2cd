package clusters

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// Scripts whose output changes with a restart of a service and with an installation.
const (
	printServices = "systemctl show --property InvocationID,MainPID berth-master berth-node"
	printFiles    = "find /etc /usr/local /opt /root /home /var/lib /var/cache /var/tmp -name '*sudo*' -prune -o -type f -printf '%p %s\n' | sort"
)

// unchangedBy checks that a script prints the same on some machines before and after an action.
func (s *sshSite) unchangedBy(script string, servers []*lab.Machine, action func()) {
	s.t.Helper()
	before := runOnEach(script, servers)
	action()
	for i, after := range runOnEach(script, servers) {
		if after != before[i] {
			added := slices.DeleteFunc(strings.Split(after, "\n"), func(line string) bool { return strings.Contains(before[i], line) })
			s.t.Errorf("the output of %s has changed on %s; the new lines are %q", script, servers[i].Name, added)
		}
	}
}

func runOnEach(script string, servers []*lab.Machine) (outputs []string) {
	for _, m := range servers {
		outputs = append(outputs, m.Run(script))
	}
	return outputs
}

// checkRebootedOnce counts the boots in the journals.
func (s *sshSite) checkRebootedOnce(servers ...*lab.Machine) {
	s.t.Helper()
	for _, m := range servers {
		if boots := m.Run("journalctl --quiet --list-boots | wc -l"); boots != "2" {
			s.t.Errorf("%s has booted %s times, want 2", m.Name, boots)
		}
	}
}

// checkMembers expects exactly some masters and nodes, all of them in service, and an empty plan.
func (s *sshSite) checkMembers(wantMasters, wantNodes string) {
	s.t.Helper()
	var masters []object.Master
	var nodes struct{ Items []object.Node }
	s.query("master list", &masters)
	s.query("get nodes", &nodes)
	var masterNames, nodeNames []string
	for _, m := range masters {
		masterNames = append(masterNames, m.Name)
		if !m.Voter {
			s.t.Errorf("the master %s does not vote", m.Name)
		}
	}
	for _, n := range nodes.Items {
		nodeNames = append(nodeNames, n.Name)
		if n.Spec.Unschedulable || n.Spec.Drain || n.Status.Condition != object.NodeReady {
			s.t.Errorf("the node %s is %s, with %+v", n.Name, n.Status.Condition, n.Spec)
		}
	}
	slices.Sort(masterNames)
	if strings.Join(masterNames, " ") != wantMasters || strings.Join(nodeNames, " ") != wantNodes {
		s.t.Fatalf("the masters are %s and the nodes %s, want [%s] and [%s]", masterNames, nodeNames, wantMasters, wantNodes)
	}
	s.berth(planMachines)
}

// checkOutsideCluster expects that machines have no service, container or private key of Berth.
func (s *sshSite) checkOutsideCluster(servers ...*lab.Machine) {
	s.t.Helper()
	for _, m := range servers {
		left := m.Run(`pgrep --list-full '^(berth|containerd-shim)' || true
			find /etc/systemd/system/*.wants -name 'berth*'
			grep -rlsI 'PRIVATE KEY-----' /etc/berth /var/lib/berth /root /home || true`)
		if left != "" {
			s.t.Errorf("%s still has:\n%s", m.Name, left)
		}
	}
}

// withoutFailedReads requests the shop's stateless page throughout an action.
func (s *sshSite) withoutFailedReads(action func()) {
	s.t.Helper()
	reads := s.Client.StartReads(shopURL)
	s.AwaitHealthy(reads)
	began := time.Now()
	action()
	s.AwaitHealthy(reads)
	results := reads.Stop().Since(began)
	s.t.Logf("%d of %d reads have failed.", len(results.Failed()), len(results))
	for _, series := range seriesOfFailures(results) {
		s.t.Errorf("%d reads have failed, beginning with %s", len(series), series[0])
	}
}

// anySecret matches the sudo password, a token or a private key.
var anySecret = regexp.MustCompile(`sesame|\b[0-9a-f]{10}\.[0-9a-f]{16}|PRIVATE KEY-----\s+\w{20}`)

// withoutLeaks searches the process lists of all machines for secrets during an action, and their journals after it.
func (s *sshSite) withoutLeaks(action func()) {
	s.t.Helper()
	all := append([]*lab.Machine{s.workstation.Machine, s.Balancer}, s.servers...)
	samples := s.Record(100*time.Millisecond, func() lab.Result {
		sample := lab.Result{Start: time.Now(), End: time.Now()}
		for _, m := range all {
			for _, line := range m.CommandLines() {
				if anySecret.MatchString(line) {
					sample.Err = fmt.Errorf("a process of %s shows a secret: %s", m.Name, line)
				}
				if strings.Contains(line, "berth cluster join") {
					sample.Body = "a join"
				}
			}
		}
		return sample
	})
	action()
	results := samples.Stop()
	if leaks := results.Failed(); len(leaks) > 0 {
		s.t.Error(leaks[0])
	}
	if !slices.Contains(distinctAnswers(results), "a join") {
		s.t.Error("no sample of the process lists has a join")
	}
	for _, m := range all {
		if secret := anySecret.FindString(m.Run("journalctl --output export")); secret != "" {
			s.t.Errorf("the journal of %s has the secret %s", m.Name, secret)
		}
	}
	if token := s.berth("token create --role node"); !anySecret.MatchString(token) {
		s.t.Errorf("the search would miss this token: %s", token)
	}
}
