package clusters

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

const (
	failoverExample = "examples/failover" // in the repository, and in /root of the workstation
	failoverAddress = "10.204.0.100"
	applyExample    = "-C ../" + failoverExample + " apply --auto-approve --pin-images cluster "
)

// failoverSite runs examples/failover on the three machines of a lab.
type failoverSite struct {
	*sshSite
	interval time.Duration // between the requests of a visitor
}

// deployFailoverSite follows the example's README on a cluster. Only the images of the modules are made beforehand.
func deployFailoverSite(cluster *sshSite) *failoverSite {
	s := &failoverSite{sshSite: cluster, interval: time.Second}
	s.t.Cleanup(s.logFailure)
	s.installGluster()
	for _, archive := range []string{patroniArchive(s.t), floatingArchive(s.t)} {
		s.Machines[0].Upload(archive, "image.tar")
		s.Machines[0].Run("berth image import image.tar; rm image.tar")
	}
	for _, dir := range []string{failoverExample, "cmd/internal/scaffold/modules"} {
		e2e.DependOn(s.t, e2e.Root+"/"+dir)
		s.workstation.UploadDirectory(e2e.Root+"/"+dir, dir)
	}
	s.workstation.Upload(s.build("", "./"+failoverExample+"/app"), failoverExample+"/app/app")
	s.workstation.WriteFile(failoverExample+"/berth.hclvars", fmt.Sprintf(`address = %q
size    = "512Mi"
images  = { database = %q, entrance = %q }
`, failoverAddress, patroniImage, floatingImage))
	s.SetEntrance(failoverAddress)
	s.workstation.Run("echo " + failoverAddress + " " + exampleSite.host + " >>/etc/hosts")
	for _, m := range s.Machines {
		m.PreferCPU()
	}
	s.berth(applyExample)
	return s
}

// extend adds a directory of testdata/failover to the example.
func (s *failoverSite) extend(dir, flags string) {
	s.workstation.UploadDirectory("testdata/failover/"+dir, failoverExample)
	s.berth(applyExample + flags)
}

func (s *failoverSite) logFailure() {
	if i := slices.IndexFunc(s.Machines, (*lab.Machine).Running); i >= 0 && s.t.Failed() {
		s.t.Log(s.Machines[i].Try("berth get pods; berth events | tail -n 60; for i in 0 1 2; do berth logs --tail 15 pg-$i || true; done"))
	}
}

// await repeats a script on n1 until it succeeds, and returns its output. The masters may be holding an election.
func (s *failoverSite) await(script string) (output string) {
	s.t.Helper()
	s.Eventually("a command succeeds", func() (err error) {
		output, err = s.Machines[0].Try(script)
		return err
	})
	return output
}

// verdicts returns what the plan says about each host name if some machines are lost.
func (s *failoverSite) verdicts(machines string) map[string]object.LossVerdict {
	var plan struct{ Loss object.LossReport }
	const orPodsDoNotFit = " || [ $? = 6 ]"
	noError(s.t, json.Unmarshal([]byte(s.await("berth plan node-loss --json "+machines+orPodsDoNotFit)), &plan))
	byHost := map[string]object.LossVerdict{}
	for _, verdict := range plan.Loss.Verdicts {
		byHost[verdict.Name] = verdict
	}
	return byHost
}

// psql runs a statement on a server, as the application's role.
func (s *failoverSite) psql(host, statement string) string {
	s.t.Helper()
	return s.await(fmt.Sprintf(`berth exec pg-0 -- psql -h %s -XAtc "%s"`, host, statement))
}

// members returns the pod of the database on each machine.
func (s *failoverSite) members() map[string]string {
	var pods struct{ Items []object.Pod }
	noError(s.t, json.Unmarshal([]byte(s.await("berth get pods -l database=pg --json")), &pods))
	byMachine := map[string]string{}
	for _, pod := range pods.Items {
		byMachine[pod.Spec.Node] = pod.Name
	}
	return byMachine
}

// onlyMachine waits until a script succeeds on exactly one machine, and returns that one.
func (s *failoverSite) onlyMachine(script string) *lab.Machine {
	s.t.Helper()
	var found []*lab.Machine
	s.Eventually(script+" succeeds on one machine", func() error {
		found = slices.DeleteFunc(slices.Clone(s.Machines), func(m *lab.Machine) bool {
			_, err := m.Try(script)
			return err != nil
		})
		if len(found) != 1 {
			return fmt.Errorf("it succeeds on %d", len(found))
		}
		return nil
	})
	return found[0]
}

// primary returns the machine whose PostgreSQL streams to two replicas.
func (s *failoverSite) primary() *lab.Machine {
	return s.onlyMachine("[ $(pgrep --count --full '^postgres: .*walsender.*streaming') = 2 ]")
}

func (s *failoverSite) addressHolder() *lab.Machine {
	return s.onlyMachine("ip address show dev eth0 | grep -w " + failoverAddress)
}

func (s *failoverSite) leader() *lab.Machine {
	return s.onlyMachine("berth master list --jq '.[] | select(.leader).name' | grep -x $(hostname)")
}

// awaitRedundancy waits until the site can lose a machine again. It repairs nothing.
func (s *failoverSite) awaitRedundancy() {
	s.t.Helper()
	s.primary()
	s.await("berth master list --jq 'all(.alive)' | grep true")
	s.Eventually("all nodes and pods are ready", s.checkReady)
	s.Eventually("all copies of the uploads are complete", s.checkHealed)
}

func (s *failoverSite) checkHealed() error {
	report, err := s.Machines[0].Try("gluster volume heal shared statistics heal-count")
	if err == nil && strings.Count(report, "Number of entries: 0") != 3 {
		return errors.New(report)
	}
	return err
}

func (s *failoverSite) checkReady() error {
	var nodes struct{ Items []object.Node }
	var pods struct{ Items []object.Pod }
	noError(s.t, json.Unmarshal([]byte(s.await("berth get nodes --json")), &nodes))
	noError(s.t, json.Unmarshal([]byte(s.await("berth get pods --json")), &pods))
	var problems []error
	for _, node := range nodes.Items {
		if node.Status.Condition != object.NodeReady {
			problems = append(problems, fmt.Errorf("%s is %s", node.Name, node.Status.Condition))
		}
	}
	for _, pod := range pods.Items {
		if !pod.Status.Ready && !strings.HasPrefix(pod.Name, "migrate") {
			problems = append(problems, fmt.Errorf("%s is %s and not ready", pod.Name, pod.Status.Phase))
		}
	}
	return errors.Join(problems...)
}

func (s *failoverSite) movePrimary(to *lab.Machine) {
	if s.primary() == to {
		return
	}
	to.Run("berth exec pg-0 -- patronictl switchover --force --candidate " + s.members()[to.Name])
	s.awaitQuorum()
	s.awaitRedundancy()
}

// awaitQuorum asks each member of the database whether it can take over. After a switchover, the former primary cannot
// for a while, but its pod only becomes unready when four probes have failed.
func (s *failoverSite) awaitQuorum() {
	s.t.Helper()
	s.primary()
	members := s.members()
	for _, m := range s.Machines {
		if pod, ok := members[m.Name]; ok {
			address := strings.TrimSpace(s.await("berth get pod " + pod + " --jq '.items[0].status.address'"))
			m.Await("curl --fail --silent --show-error --max-time 5 http://" + address + ":8010/")
		}
	}
}

// tryToElect holds a few elections, until the master of a machine leads.
func (s *failoverSite) tryToElect(candidate *lab.Machine) {
	for range 4 {
		leader := s.leader()
		if leader == candidate {
			return
		}
		leader.Run("systemctl kill --signal KILL berth-master")
		s.awaitRedundancy()
	}
}
