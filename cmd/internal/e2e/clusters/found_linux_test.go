package clusters

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

const twoVolumes = `
stateful_set "db" {
  pod {
    volume "data" { size = "256Mi" }
    volume "wal" { size = "256Mi" }

    container "web" {
      image   = "shop/web:1"
      command = ["/web", "web"]

      mount "data" { path = "/data" }
      mount "wal" { path = "/wal" }
    }
  }
}
`

// TestForgottenMoveDrill restores a state from before a move, after which the pod gets the moved data. Then
// the node with the data misses a rotation of the CA, and joins again.
//
//tier:drill 1m40s
func TestForgottenMoveDrill(t *testing.T) {
	c := startReal(t, "bfo", "10.233.41.0/24", "10.190.0.0/16", "--services", "10.191.0.0/16", "--masters", "1", "--nodes", "2")
	c.image("1", "")
	in := func(name string) string { return filepath.Join(filepath.Dir(c.dir), name) }
	shows := func(text string, args ...string) {
		t.Helper()
		c.eventually(strings.Join(args, " ")+" shows "+text, func() (string, bool) {
			out := c.run(args...)
			return out.stdout + out.stderr, strings.Contains(out.stdout+out.stderr, text)
		})
	}
	writeFile(t, in("stack/main.hcl"), twoVolumes)
	c.must(0, "-C", in("stack"), "apply", "--auto-approve")
	c.must(0, "snapshot", "save", in("before.snap"))
	c.must(0, "volume", "move", "db-0-data", "--auto-approve")
	writeFile(t, in("order"), "written after the move")
	c.must(0, "cp", in("order"), "db-0:/data/order")
	c.must(0, "snapshot", "restore", in("before.snap"), "--auto-approve")

	awaitOrder := func(target string) {
		t.Helper()
		c.eventually("the pod has what was written after the move", func() (string, bool) {
			out := c.run("cp", "db-0:/data/order", in(target))
			text, _ := os.ReadFile(in(target)) // it is missing until the copy succeeds
			return out.stderr, string(text) == "written after the move"
		})
	}
	awaitOrder("restored")

	home := c.home("db-0")
	c.must(0, c.dev("stop", home, "--kill")...)
	shows(string(object.NodeLost), "get", "node/"+home)
	c.must(0, "cert", "rotate-ca", "--auto-approve", "--force")
	c.must(0, c.dev("start", home)...)
	shows("has missed a rotation", "describe", "node/"+home)
	c.must(0, c.dev("up")...)
	awaitOrder("rejoined")
}
