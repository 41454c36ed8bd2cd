package clusters

import (
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/cmd/internal/cli"
)

// bothClients are the command lines of a release and of this source. They take turns at deploying one stack.
type bothClients struct {
	old, next *realCluster
	format    int // of the release
	dir       string
}

func newBothClients(c *realCluster, program string, format int) bothClients {
	next := *c
	next.bin = program
	b := bothClients{old: c, next: &next, format: format, dir: filepath.Join(filepath.Dir(c.dir), "turns")}
	text := strings.NewReplacer("shop.test", "turns.test", "default = 4", "default = 1").Replace(lossless)
	writeFile(c.t, filepath.Join(b.dir, "main.hcl"), `berth { namespace = "turns" }`+text)
	return b
}

// deploy lets each client plan and apply another version, and asks the ingresses for the result.
func (b bothClients) deploy(stage string, oldMastersRun bool) {
	t := b.old.t
	t.Helper()
	t.Log("Both clients deploy " + stage)
	b.release(b.old, "1")
	if b.format > 1 || !oldMastersRun {
		b.release(b.next, "2")
		return
	}
	// Masters of format 1 have no route for plans, so the new client has to say that they must be upgraded first.
	if out := b.next.must(cli.ExitError, "-C", b.dir, "plan"); !strings.Contains(out.stderr, "upgrade the masters first") {
		t.Errorf("the new client does not name the remedy: %s", out.stderr)
	}
	b.release(b.old, "2")
}

func (b bothClients) release(c *realCluster, version string) {
	c.t.Helper()
	saved := filepath.Join(c.t.TempDir(), "saved.plan")
	c.must(cli.ExitChanges, "-C", b.dir, "plan", "--detailed-exitcode", "--var", "release="+version, "--out", saved)
	c.must(cli.ExitOK, "apply", saved)
	c.awaitVersion("turns.test", version)
	c.must(cli.ExitOK, "-C", b.dir, "plan", "--detailed-exitcode", "--var", "release="+version)
}
