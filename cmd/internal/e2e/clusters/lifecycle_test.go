//go:build linux

package clusters

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// TestRealCluster is the evening with a new cluster: real masters, real
// nodes, real containers, and everything that can be killed is killed.
func TestRealCluster(t *testing.T) {
	shareMachine(t)
	c := startReal(t, "bt", "10.233.7.0/24", "10.234.0.0/16", "--services", "10.246.0.0/16", "--masters", "3", "--nodes", "3")
	tmp := filepath.Dir(c.dir)
	again := c.must(0, c.dev("up", "--masters", "3", "--nodes", "3")...)
	if !strings.Contains(again.stdout, "The cluster is ready") {
		t.Errorf("up again: %s", again.stdout)
	}
	c.image("1", "")
	c.image("2", "")
	c.image("3", "-X main.broken=yes")
	c.debian("shop/postgres:1", "-user", "999:999", "-signal", "SIGINT", "postgresql")

	step := func(name string, f func(t *testing.T)) {
		if !t.Run(name, func(t *testing.T) { c.t = t; f(t) }) {
			t.FailNow() // what follows builds on it
		}
		c.t = t
	}
	versions := func(want string, pods []object.Pod) {
		c.t.Helper()
		for _, p := range pods {
			if v, err := c.shopVersion(p); err != nil || v != want {
				c.t.Errorf("%s at %s says version %q, %v; want %s", p.Name, p.Status.Address, v, err, want)
			}
		}
	}

	step("a saved plan is applied as it is", func(t *testing.T) {
		plan := filepath.Join(tmp, "v1.plan")
		out := c.must(2, "-C", c.shop, "plan", "-out="+plan, "-detailed-exitcode")
		if !strings.Contains(out.stdout, "Plan: 12 to add, 0 to change, 0 to destroy.") {
			t.Errorf("plan: %s", out.stdout)
		}
		if !strings.Contains(out.stdout, "shop/web:1 @ sha256:") { // the image was imported, so the nodes know its digest
			t.Errorf("the nodes do not report the image's digest:\n%s", out.stdout)
		}
		if b, _ := os.ReadFile(plan); bytes.Contains(b, []byte("correct horse")) {
			t.Error("the plan file holds the password")
		}
		out = c.must(0, "apply", plan)
		if !strings.Contains(out.stdout, "Apply complete! Resources: 12 added, 0 changed, 0 destroyed.") || !strings.Contains(out.stdout, "The plan held: 8 of 8 placements") {
			t.Errorf("apply: %s", out.stdout)
		}
		pods := c.pods("web")
		if len(pods) != 4 {
			t.Fatalf("%d ready front ends, want 4", len(pods))
		}
		versions("1", pods)
		c.must(0, "-C", c.shop, "plan", "-detailed-exitcode")
	})
	step("logs of a pod and of a deployment", func(t *testing.T) {
		pods := c.pods("web")
		one := c.must(0, "logs", "-n", "shop", pods[0].Name)
		if !strings.Contains(one.stdout, "web version 1 starting as "+pods[0].Name) {
			t.Errorf("logs: %q", one.stdout)
		}
		all := c.must(0, "-C", c.shop, "logs", "deployment/web")
		for _, p := range pods {
			if !strings.Contains(all.stdout, p.Name+" | web version 1 starting") {
				t.Errorf("logs of the deployment lack %s:\n%s", p.Name, all.stdout)
			}
		}
	})
	step("a paused release is rolled back without touching healthy containers", func(t *testing.T) {
		before := containers(append(c.pods("web"), c.pods("stock")...))
		c.must(cli.ExitFailed, "-C", c.shop, "apply", "--auto-approve", "--on-failure", "pause", "--var", "release=3")
		if out := c.must(0, "-C", c.shop, "plan", "rollback", "1"); !strings.Contains(out.stdout, "0 to start") {
			t.Errorf("the way back starts pods:\n%s", out.stdout)
		}
		c.must(0, "-C", c.shop, "rollback", "1", "--auto-approve")
		if after := containers(append(c.pods("web"), c.pods("stock")...)); len(before) == 0 || fmt.Sprint(after) != fmt.Sprint(before) {
			t.Errorf("healthy containers were touched:\nbefore %v\nafter  %v", before, after)
		}
		if out := c.must(0, "-C", c.shop, "show", "revision", "1"); !strings.Contains(out.stdout, "shop/web:1 @ sha256:") {
			t.Errorf("the revision does not have the digest:\n%s", out.stdout)
		}
		c.must(0, "-C", c.shop, "plan", "--detailed-exitcode")
	})
	step("a new version rolls", func(t *testing.T) {
		out := c.must(0, "-C", c.shop, "apply", "-auto-approve", "-var", "release=2")
		if !strings.Contains(out.stdout, "Apply complete! Resources: 0 added, 2 changed, 0 destroyed.") {
			t.Errorf("apply: %s", out.stdout)
		}
		versions("2", c.pods("web"))
	})
	step("a broken version is put back, and apply says why", func(t *testing.T) {
		before := containers(c.pods("web"))
		out := c.must(cli.ExitFailed, "-C", c.shop, "apply", "-auto-approve", "-var", "release=3")
		for _, want := range []string{"failed and was reverted", "prices.db: schema 7 expected, 6 found"} {
			if !strings.Contains(out.stdout+out.stderr, want) {
				t.Errorf("apply does not say %q:\n%s\n%s", want, out.stdout, out.stderr)
			}
		}
		c.awaitOutput("schema 7 expected", advisedLogCommand(t, out.stdout+out.stderr)...)
		c.awaitOutput("(?s)web version 1 starting.*web version 2 starting", "logs", "-n", "shop", "deployment/web", "--replaced")
		c.must(0, "-C", c.shop, "plan", "-detailed-exitcode", "-var", "release=2")
		if after := containers(c.pods("web")); fmt.Sprint(after) != fmt.Sprint(before) {
			t.Errorf("healthy pods were touched by the revert:\nbefore %v\nafter  %v", before, after)
		}
	})
	step("an image that does not exist is put back", func(t *testing.T) {
		out := c.must(cli.ExitFailed, "-C", c.shop, "apply", "-auto-approve", "-var", "release=nonsense")
		if !strings.Contains(out.stdout+out.stderr, "shop/web:nonsense") {
			t.Errorf("apply does not name the image:\n%s\n%s", out.stdout, out.stderr)
		}
	})
	step("a killed process is restarted in its pod", func(t *testing.T) {
		victim := c.pods("web")[0]
		pid := c.processOf(victim)
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		c.eventually("the container runs again", func() (string, bool) {
			for _, p := range c.pods("web") {
				if p.Name == victim.Name {
					return fmt.Sprintf("%+v", p.Status), p.Status.Containers[len(p.Status.Containers)-1].Restarts == 1 && p.Created == victim.Created
				}
			}
			return "the pod is not ready", false
		})
	})
	step("a killed agent and a killed containerd disturb no container", func(t *testing.T) {
		before := containers(append(c.pods("web"), c.pods("stock")...))
		c.kill("n1")
		c.must(0, c.dev("start", "n1")...)
		for _, pid := range processes("containerd\x00--config\x00" + filepath.Join(c.dir, "n2")) {
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
		}
		c.eventually("all nodes are ready", func() (string, bool) {
			nodes := get[object.Node](c, "nodes")
			seen := ""
			ok := len(processes("containerd\x00--config\x00"+filepath.Join(c.dir, "n2"))) > 0
			for _, n := range nodes {
				seen += fmt.Sprintf("%s %s; ", n.Name, n.Status.Condition)
				ok = ok && n.Status.Condition == object.NodeReady
			}
			return seen, ok
		})
		after := containers(append(c.pods("web"), c.pods("stock")...))
		if fmt.Sprint(after) != fmt.Sprint(before) {
			t.Errorf("containers changed:\nbefore %v\nafter  %v", before, after)
		}
	})
	step("a pod asks the masters as itself", func(*testing.T) { c.podIdentity() })
	step("the leader's death is survived", func(t *testing.T) {
		leader := c.leader()
		c.must(0, c.dev("stop", leader, "--kill")...)
		out := c.must(0, "-C", c.shop, "apply", "-auto-approve", "-var", "release=2", "-var", "replicas=9")
		if !strings.Contains(out.stdout, "0 added, 1 changed") {
			t.Errorf("apply without %s: %s", leader, out.stdout)
		}
		if n := len(c.pods("web")); n != 9 {
			t.Errorf("%d front ends, want 9", n)
		}
		c.must(0, c.dev("start", leader)...)
		c.must(0, "-C", c.shop, "apply", "-auto-approve", "-var", "release=2")
	})
	step("a drained node has no pods left, and readiness holds", func(t *testing.T) {
		c.must(0, "node", "drain", "n1", "--allow-outage") // the only database may be there
		for _, p := range append(c.pods("web"), c.pods("stock")...) {
			if p.Spec.Node == "n1" {
				t.Errorf("%s is on the drained node", p.Name)
			}
		}
		c.must(0, "node", "uncordon", "n1")
	})
	step("a dead node's pods are replaced, and it comes back empty", func(t *testing.T) {
		c.must(0, c.dev("stop", "n3", "--kill")...)
		c.eventually("the pods are elsewhere", func() (string, bool) {
			pods := c.pods("web")
			elsewhere := !slices.ContainsFunc(pods, func(p object.Pod) bool { return p.Spec.Node == "n3" })
			return fmt.Sprint(len(pods)), elsewhere && len(pods) == 4
		})
		versions("2", c.pods("web"))
		c.must(0, c.dev("start", "n3")...)
		c.nodesReady()
	})
	step("what fits nowhere is refused with the whole reason", func(t *testing.T) {
		dir := filepath.Join(tmp, "big")
		writeFile(t, filepath.Join(dir, "main.hcl"), `deployment "big" {
  pod {
    container "c" {
      image = "shop/web:1"
      resources { memory = "900Gi" }
    }
  }
}
`)
		c.nodesReady() // a machine that stands still for some seconds has them all lost
		out := c.must(cli.ExitUnplaceable, "-C", dir, "apply", "-auto-approve")
		if !strings.Contains(out.stdout, "0 of 3 nodes fit: 3 memory (asks 900Gi, ") {
			t.Errorf("apply: %s\n%s", out.stdout, out.stderr)
		}
	})
	step("rollback puts the whole stack back", func(t *testing.T) {
		c.must(0, "-C", c.shop, "rollback", "1", "--auto-approve")
		versions("1", c.pods("web"))
	})
	step("destroy and down leave nothing", func(t *testing.T) {
		c.must(0, "-C", c.shop, "destroy", "-auto-approve", "--destroy-data")
		if pods := get[object.Pod](c, "pods", "-A"); len(pods) > 0 {
			c.eventually("no pod is left", func() (string, bool) {
				pods := get[object.Pod](c, "pods", "-A")
				return fmt.Sprint(len(pods)), len(pods) == 0
			})
		}
		groups := c.controlGroups()
		if len(groups) == 0 {
			t.Error("the nodes have no control groups")
		}
		// One of the nodes has no agent any more that could clear away.
		c.kill("n1")
		c.must(0, c.dev("down")...)
		for _, g := range groups {
			if _, err := os.Stat(g); err == nil {
				t.Errorf("a control group is left: %s", g)
			}
		}
		if left := processes(c.dir); len(left) > 0 {
			t.Errorf("processes are left: %v", left)
		}
		for what, cmd := range map[string][]string{
			"namespaces": {"ip", "netns", "list"}, "links": {"ip", "-o", "link"}, "mounts": {"cat", "/proc/self/mounts"}, "rules": {"iptables-save"},
		} {
			b, err := exec.Command(cmd[0], cmd[1:]...).Output()
			if err != nil {
				t.Errorf("%v: %v", cmd, err)
			}
			for line := range strings.Lines(string(b)) {
				if strings.Contains(line, c.dir) || strings.HasPrefix(line, "bt-") || strings.Contains(line, ": bt") || strings.Contains(line, "10.234.") {
					t.Errorf("%s are left: %s", what, line)
				}
			}
		}
	})
}
