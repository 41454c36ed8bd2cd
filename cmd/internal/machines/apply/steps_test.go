package apply

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/machines"
)

// scenarios run real plans with the real executor, and check the servers and the masters' state afterward.
var scenarios = []struct {
	name           string
	masters, nodes int
	kinds          string // of the steps whose effects it checks
	run            func(*site)
}{
	{"reboot", 1, 2, "mark drain reboot uncordon rebalance unmark", (*site).rebootNodes},
	{"blank servers", 1, 0, "install create join", (*site).installBlankServers},
	{"upgrade", 1, 0, "install snapshot restart", (*site).upgradeMaster},
	{"stopped agent", 1, 1, "start", (*site).startAgent},
	{"ingress", 1, 1, "ingress", (*site).addIngressRole},
	{"retired nodes", 1, 3, "cordon drain stop remove leave", (*site).retireNodes},
	{"retired masters", 3, 0, "remove leave", (*site).retireMasters},
	{"volume without a target", 1, 2, "", (*site).keepNodeForItsVolume},
	{"lost replica", 1, 3, "remove", (*site).loseReplica},
	{"lost only copy", 1, 2, "remove", (*site).loseOnlyCopy},
	{"source lost after the plan", 1, 2, "", (*site).loseSourceAfterPlan},
	{"firewall", 1, 0, "guard test_paths updates", (*site).joinThroughFirewall},
	{"DNS", 1, 2, "await_dns", (*site).retireAfterDNS},
	{"new address", 1, 0, "readdress", (*site).changeAddress},
	{"recovery", 1, 0, "recover finish_recovery", (*site).recoverBlankServers},
}

func TestSteps(t *testing.T) {
	for _, scenario := range scenarios {
		t.Run(scenario.name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, scenario.masters, scenario.nodes)
			scenario.run(s)
			for kind := range strings.FieldsSeq(scenario.kinds) {
				if !slices.ContainsFunc(s.done, func(step machines.Step) bool { return string(step.Kind) == kind }) {
					t.Errorf("no step of the kind %s has run", kind)
				}
			}
		})
	}
}

func TestEveryKindOfStepHasAScenario(t *testing.T) {
	source, err := os.ReadFile("../step.go")
	declared := regexp.MustCompile(`Step\w+ +Kind = "(\w+)"`).FindAllStringSubmatch(string(source), -1)
	if len(declared) == 0 {
		t.Fatal("found no kinds of steps:", err)
	}
	var covered []string
	for _, scenario := range scenarios {
		covered = append(covered, strings.Fields(scenario.kinds)...)
	}
	for _, kind := range declared {
		if !slices.Contains(covered, kind[1]) {
			t.Errorf("add a scenario for the step %s", kind[1])
		}
	}
}

const web = `deployment "web" {
  replicas = 4
  update { min_ready_time = "10ms" }
  pod {
    container "web" { image = "web:1" }
  }
}
`

// deployDatabase returns the volume of the first member.
func (s *site) deployDatabase(members int) *object.PersistentVolume {
	s.deploy(fmt.Sprintf(`stateful_set "db" {
  replicas   = %d
  replicated = %t
  update { min_ready_time = "10ms" }
  pod {
    container "db" {
      image = "db:1"
      mount "data" { path = "/data" }
    }
    volume "data" { size = "1Gi" }
  }
}
`, members, members > 1))
	return s.volume("db-0-data")
}

func (s *site) volume(name string) *object.PersistentVolume {
	v, _ := state.Find[*object.PersistentVolume](s.Snapshot(), object.Ref{Kind: object.KindVolume, Namespace: object.DefaultNamespace, Name: name})
	return v
}

// keeps reports whether a volume was neither deleted, nor replaced by an empty one of the same name.
func (s *site) keeps(before *object.PersistentVolume) bool {
	now := s.volume(before.Name)
	return now != nil && now.Created == before.Created
}

func (s *site) otherNode(than string) string {
	if than == "n1" {
		return "n2"
	}
	return "n1"
}

func (s *site) powerOff(name string) {
	s.servers[name].off = true
	s.servers[name].stop()
	s.Eventually("the masters miss "+name, func() bool { return !s.node(name).Status.SilentSince.IsZero() })
}

func (s *site) requireError(err error, want string) {
	s.t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		s.t.Fatalf("got %v, want an error with %q", err, want)
	}
}

func (s *site) rebootNodes() {
	s.deploy(web)
	s.check(s.apply(machines.Options{Reboot: []string{"n1"}}))
	if n1 := s.servers["n1"]; n1.boots != 1 || len(n1.killed) > 0 {
		s.t.Errorf("n1 has rebooted %d times, and has killed the pods %v", n1.boots, n1.killed)
	}
	if spec := s.node("n1").Spec; spec.Drain || spec.Unschedulable {
		s.t.Errorf("n1 accepts no pods: %+v", spec)
	}
	if len(s.podsOn("n1")) == 0 {
		s.t.Error("no pod has returned to n1")
	}
	for name, server := range s.servers {
		if !server.wasMarked || server.mark != "" {
			s.t.Errorf("%s must have a mark only during the apply, and now has %q", name, server.mark)
		}
	}
}

func (s *site) installBlankServers() {
	s.config.ClusterID, s.config.Machines = "", nil
	s.addServer("m1", object.RoleMaster)
	s.addServer("n1", object.RoleNode)
	s.check(s.apply(machines.Options{}))
	if s.config.ClusterID != s.id || s.node("n1") == nil {
		s.t.Errorf("the cluster %q has the node %v", s.config.ClusterID, s.node("n1"))
	}
	steps := len(s.done)
	s.check(s.apply(machines.Options{}))
	if len(s.done) > steps {
		s.t.Errorf("a second apply has run %v", s.done[steps:])
	}
}

func (s *site) upgradeMaster() {
	s.config.Version = "1.1.0"
	s.block("m1").MasterFlags = []string{"--node-timeout=1m"}
	s.check(s.apply(machines.Options{}))
	m1 := s.servers["m1"]
	if m1.running != "1.1.0" || m1.flags != "--node-timeout=1m" {
		s.t.Errorf("m1 runs %s with %q", m1.running, m1.flags)
	}
	if m1.snapshots != 1 {
		s.t.Errorf("m1 has saved %d snapshots", m1.snapshots)
	}
}

func (s *site) startAgent() {
	s.servers["n1"].stop()
	s.check(s.apply(machines.Options{}))
	if s.servers["n1"].running == "" {
		s.t.Error("the agent is still stopped")
	}
}

func (s *site) addIngressRole() {
	s.block("n1").Roles.Ingress = true
	s.check(s.apply(machines.Options{}))
	if !s.node("n1").ServesIngress() {
		s.t.Error("n1 serves no ingresses")
	}
}

func (s *site) retireNodes() {
	s.deploy(web)
	data := s.deployDatabase(1)
	retired := []string{data.Spec.Node, s.otherNode(data.Spec.Node)}
	for _, name := range retired {
		s.block(name).Roles = machines.Roles{}
	}
	s.check(s.apply(machines.Options{}))
	for _, name := range retired {
		if s.node(name) != nil || s.servers[name].joined {
			s.t.Errorf("%s is still a member", name)
		}
		if killed := s.servers[name].killed; len(killed) > 0 {
			s.t.Errorf("%s has killed the pods %v", name, killed)
		}
	}
	if !s.keeps(data) || slices.Contains(retired, s.volume(data.Name).Spec.Node) {
		s.t.Errorf("the volume has not moved: %+v", s.volume(data.Name))
	}
}

func (s *site) retireMasters() {
	s.block("m2").Roles = machines.Roles{}
	s.block("m3").Roles = machines.Roles{}
	s.check(s.apply(machines.Options{}))
	masters, err := s.client.Masters(s.t.Context())
	s.check(err)
	if len(masters) != 1 || !masters[0].Leader {
		s.t.Errorf("the masters are %+v", masters)
	}
	if s.servers["m2"].joined || s.servers["m3"].joined {
		s.t.Error("a removed master has kept its keys")
	}
}

func (s *site) keepNodeForItsVolume() {
	node := s.deployDatabase(1).Spec.Node
	s.block(node).Roles = machines.Roles{}
	cordonTarget := func() {
		_, err := client.Update(s.t.Context(), s.client, nodeRef(s.otherNode(node)), func(n *object.Node) error {
			n.Spec.Unschedulable = true
			return nil
		})
		s.check(err)
	}
	s.requireError(s.apply(machines.Options{}, cordonTarget), "no other node can take volume/default/db-0-data")
	if s.node(node).Spec.Drain {
		s.t.Error("the drain has begun")
	}
}

func (s *site) loseReplica() {
	data := s.deployDatabase(2)
	s.powerOff(data.Spec.Node)
	s.block(data.Spec.Node).Roles = machines.Roles{}
	s.check(s.apply(machines.Options{Lost: []string{data.Spec.Node}}))
	if s.node(data.Spec.Node) != nil {
		s.t.Error("the node is still a member")
	}
	if !s.keeps(data) {
		s.t.Error("the volume was given up instead of being restored")
	}
}

func (s *site) loseOnlyCopy() {
	data := s.deployDatabase(1)
	s.powerOff(data.Spec.Node)
	s.block(data.Spec.Node).Roles = machines.Roles{}
	options := machines.Options{Lost: []string{data.Spec.Node}}
	s.requireError(s.apply(options), "--destroy-data")
	options.DestroyData = true
	s.check(s.apply(options))
	if s.node(data.Spec.Node) != nil || s.keeps(data) {
		s.t.Error("the node or its volume still exists")
	}
}

func (s *site) loseSourceAfterPlan() {
	data := s.deployDatabase(2)
	s.powerOff(data.Spec.Node)
	s.block(data.Spec.Node).Roles = machines.Roles{}
	removeOtherMember := func() {
		other := s.volume("db-1-data")
		s.servers[other.Spec.Node].stop()
		removal := client.NodeRemoval{Name: other.Spec.Node, Node: s.node(other.Spec.Node), Volumes: []*object.PersistentVolume{other}, Off: true}
		s.check(s.client.RemoveNode(s.t.Context(), removal))
	}
	s.requireError(s.apply(machines.Options{Lost: []string{data.Spec.Node}}, removeOtherMember), "the approved plan does not show")
	if s.node(data.Spec.Node) == nil || !s.keeps(data) {
		s.t.Error("the last copy was given up")
	}
}
