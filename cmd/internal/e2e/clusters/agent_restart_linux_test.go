package clusters

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// TestAgentRestartsDuringRolloutsDrill restarts the agent of the clients' node while a pod on another node waits to
// stop. The node's rules lead to that pod until the new agent has replaced them, so the pod must go on waiting.
//
//tier:drill 1m alone
func TestAgentRestartsDuringRolloutsDrill(t *testing.T) {
	c := startReal(t, "arr", "10.233.63.0/24", "10.134.0.0/16", "--services", "10.135.0.0/16", "--masters", "1", "--nodes", "3")
	program := c.image("1", "-X main.abrupt=yes")
	c.image("2", "-X main.abrupt=yes")
	dir := filepath.Join(t.TempDir(), "lossless")
	writeFile(t, filepath.Join(dir, "main.hcl"), lossless)
	agent := c.service("n3", "--keep-pods")
	c.kill("n3")
	agent.start(c.bin)
	c.must(0, "node", "cordon", "n3")
	c.must(0, "-C", dir, "apply", "-auto-approve")

	address := get[object.Service](c, "services")[0].Spec.Address
	loads := c.startLoads(program, 350, map[string][]string{"service": {"http://" + address + "/"}})
	kill := func() {
		_ = agent.cmd.Process.Kill()
		_ = agent.cmd.Wait() // it returns the signal as an error
		agent.cmd = nil
	}
	for i, end := range []func(){agent.stop, kill, agent.stop, kill} {
		end()
		applied := make(chan output, 1)
		go func() { applied <- c.run("-C", dir, "apply", "-auto-approve", "-var", fmt.Sprint("release=", 2-i%2)) }()
		c.eventually("a pod waits to stop", func() (string, bool) {
			isStopping := func(p object.Pod) bool { return p.Status.Phase == object.PodStopping }
			return "", slices.ContainsFunc(get[object.Pod](c, "pods"), isStopping)
		})
		agent.start(c.bin)
		if out := <-applied; out.code != 0 {
			t.Fatalf("the apply ended with %d:\n%s%s", out.code, out.stdout, out.stderr)
		}
	}
	if lost := c.endLoads(loads, 1000); len(lost) > 0 {
		t.Error(strings.Join(lost, "\n"))
	}
}
