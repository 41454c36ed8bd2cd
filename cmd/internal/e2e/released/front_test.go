package released

import (
	"os/exec"
	"testing"

	"github.com/berthdev/berth/cmd/internal/cli"
)

// TestReleasedProtectedSite plans the stack with the fields of format 6. Its stored source still protects it from a
// checkout that lacks the running commit.
func TestReleasedProtectedSite(t *testing.T) {
	eachRelease(t, 6, func(_ *testing.T, c *storedCluster) {
		c.start("master/raft", false)
		plan := []string{"-C", c.path("front"), "plan", "--detailed-exitcode"}
		c.contains(c.berth(cli.ExitOK, append(plan, "--var", "release=2")...), "No changes")

		amend := exec.Command("git", "-C", c.path("front"), "-c", "user.name=example", "-c", "user.email=example@example.com", "commit", "--amend", "-m", "another")
		c.check(amend.Run())
		c.contains(c.berth(cli.ExitPolicy, append(plan, "--var", "release=3")...), "--reason")
	})
}
