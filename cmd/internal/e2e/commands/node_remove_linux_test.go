package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestNodeRemovalIsBoundToItsPlan(t *testing.T) {
	c := clustertest.Start(t, clustertest.Options{Masters: 1, Nodes: 2})
	p := atTerminal(t, map[string]string{"main.hcl": `berth { stack = "shop" }
stateful_set "db" {
  replicas   = 2
  replicated = true
  update { min_ready_time = "10ms" }
  pod {
    container "db" {
      image = "app:1"
      mount "data" { path = "/data" }
    }
    volume "data" { size = "1Gi" }
  }
}
`})
	config := filepath.Join(p.dir, "config")
	c.WriteIdentity(filepath.Join(p.dir, "pki"), "ann", "admin")
	file := client.File{Current: "test", Clusters: map[string]client.Context{"test": {Addresses: c.Addresses(), CA: "pki/ca.crt", Cert: "pki/tls.pem"}}}
	p.must(file.Write(config))
	berth := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "berth", args...)
		cmd.Dir, cmd.Env = p.dir, append(os.Environ(), "HOME="+p.dir, "BERTH_CONFIG="+config, "BERTH_PIN_IMAGES=cluster")
		return cmd
	}
	run := func(args ...string) {
		if out, err := berth(args...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	run("apply", "--auto-approve")
	removal := berth("node", "remove", "n1", "--force", "--off", "--restore-data")
	removal.Stdin, removal.Stdout, removal.Stderr = p.terminal, p.terminal, p.terminal
	p.must(removal.Start())
	p.sees("Enter a value")
	run("node", "remove", "n2", "--force", "--off", "--restore-data", "--auto-approve") // the plan copies from its member
	_, err := p.keyboard.WriteString("yes\n")
	p.must(err)
	err = removal.Wait()
	if _, kept := state.Find[*object.Node](c.Snapshot(), object.Ref{Kind: object.KindNode, Name: "n1"}); err == nil || !kept {
		t.Fatal("the node with the last copy was removed")
	}
	p.sees("other sources than the plan has shown")
}
