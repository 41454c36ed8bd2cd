package clusters

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// convertedProject is a Compose project under Berth. Its configuration is in the subdirectory berth.
type convertedProject struct {
	cluster *realCluster
	builder *dockerDaemon
	project composeProject
	dir     string
	report  struct {
		Notes []struct{ Message string }
	}
	firstNode map[string]object.Node // by service
}

// here returns the project's directory, with berth and docker on the PATH.
func (p *convertedProject) here() commandEnv {
	env := slices.Concat(p.cluster.env, p.builder.env)
	for i, v := range env {
		if path, ok := strings.CutPrefix(v, "PATH="); ok {
			env[i] = "PATH=" + filepath.Dir(p.cluster.bin) + ":" + path
		}
	}
	return commandEnv{p.dir, env, p.builder.ctx}
}

// reportingTo returns a copy of the cluster for one of several concurrent tests.
func (c *realCluster) reportingTo(t *testing.T) *realCluster {
	own := *c
	own.t = t
	return &own
}

func (p *convertedProject) start(t *testing.T) {
	here := p.here()
	if err := json.Unmarshal([]byte(here.must(t, "berth", "convert", ".", "--out", "berth", "--json")), &p.report); err != nil {
		t.Fatal(err)
	}
	if secret := p.project.secret; secret != "" {
		here.must(t, "git", "add", "berth")
		if staged := here.must(t, "git", "diff", "--cached"); staged == "" || strings.Contains(staged, secret) {
			t.Errorf("git must track the configuration without the private values, but it has:\n%s", staged)
		}
	}
	p.apply(t)
	p.firstNode = map[string]object.Node{}
	pods := p.pods(t)
	for _, node := range get[object.Node](p.cluster.reportingTo(t), "nodes") {
		for service, pod := range pods {
			if pod.Spec.Node == node.Name {
				p.firstNode[service] = node
			}
		}
	}
}

func (p *convertedProject) update(t *testing.T) { p.apply(t, "--var", "release=2") }

// apply also checks that the next plan is empty.
func (p *convertedProject) apply(t *testing.T, flags ...string) {
	p.here().must(t, append([]string{"berth", "-C", "berth", "apply", "--auto-approve"}, flags...)...)
	p.here().must(t, append([]string{"berth", "-C", "berth", "plan", "--detailed-exitcode"}, flags...)...)
}

// pods returns the pod of each service whose container runs.
func (p *convertedProject) pods(t *testing.T) map[string]object.Pod {
	pods := map[string]object.Pod{}
	for _, pod := range get[object.Pod](p.cluster.reportingTo(t), "pods", "-n", p.project.name) {
		for _, container := range pod.Status.Containers {
			if !pod.Spec.Stop && container.State == "running" {
				pods[container.Name] = pod
			}
		}
	}
	return pods
}

func (p *convertedProject) crash(t *testing.T, service string) {
	pod, ok := p.pods(t)[service]
	if !ok {
		t.Fatalf("%s does not run under Berth\n%s", service, p.describe(t))
	}
	socket := filepath.Join(p.cluster.dir, pod.Spec.Node, "run/containerd.sock")
	id := containers([]object.Pod{pod})[pod.Name+"/"+service]
	p.here().must(t, "ctr", "--address", socket, "--namespace", "berth", "tasks", "kill", "--signal", "KILL", id)
}

func (p *convertedProject) ask(t *testing.T, r composeRequest, script string) (string, error) {
	if r.in != "" {
		pod, ok := p.pods(t)[r.in]
		if !ok {
			return "", fmt.Errorf("%s does not run", r.in)
		}
		return p.here().shell(script, "berth", "exec", "-n", p.project.name, pod.Name, "--")
	}
	node, ok := p.firstNode[r.outside+r.beside]
	if !ok {
		t.Fatalf("%s did not run after the first apply\n%s", r.outside+r.beside, p.describe(t))
	}
	if r.beside != "" {
		return p.here().shell(script, "ip", "netns", "exec", p.cluster.name+"-"+node.Name)
	}
	address, _, _ := strings.Cut(node.Status.Address, ":")
	return p.here().shell(script, "env", "HOST="+address)
}

// note returns the first note of the report that matches a pattern. An empty pattern matches none.
func (p *convertedProject) note(pattern string) string {
	for _, n := range p.report.Notes {
		if pattern != "" && regexp.MustCompile(pattern).MatchString(n.Message) {
			return n.Message
		}
	}
	return ""
}

func (p *convertedProject) describe(t *testing.T) string {
	text := p.here().must(t, "berth", "get", "pods", "-n", p.project.name)
	for _, n := range p.report.Notes {
		text += "\n" + n.Message
	}
	return text
}
