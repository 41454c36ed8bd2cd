package clusters

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/cli"
)

// countingStack prints the lines "RELEASE-1" to "RELEASE-100". The release "broken" then exits.
const countingStack = `
berth {
  stack     = "shop"
  namespace = "shop"
}

variable "release" { default = "" }

namespace "shop" {}

deployment "web" {
  update { min_ready_time = "3s" }

  pod {
    grace = "1s"

    container "count" {
      image = "t/busybox:1"
      env   = { R = var.release }
      args  = ["for i in $(seq 100); do echo $R-$i; done; [ $R != broken ] && sleep 3600"]
    }
  }
}
`

// TestReplacedLogsDrill reads every line of a program after a rollout, a revert, reboots, the loss of a node and a destroy.
//
//tier:drill 1m20s
func TestReplacedLogsDrill(t *testing.T) {
	c := startReal(t, "rlog", "10.233.187.0/24", "10.52.0.0/16", "--services", "10.53.0.0/16", "--masters", "1", "--nodes", "2")
	c.debian("t/busybox:1", "busybox")
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "main.hcl"), countingStack)
	apply := func(code int, release string) output {
		return c.must(code, "-C", dir, "apply", "--auto-approve", "--var", "release="+release)
	}
	history := []string{"logs", "-n", "shop", "deployment/web", "--replaced"}

	apply(0, "first")
	apply(0, "second")
	failure := apply(cli.ExitFailed, "broken")
	c.prints(0, "broken-1 broken-2 ", advisedLogCommand(t, failure.stdout+failure.stderr)...)
	c.prints(0, "use --replaced", "logs", "-n", "shop", "deployment/web", "--since", "1h")
	runs := []string{"first", "second", "broken", "broken"} // a node keeps two attempts
	c.awaitOutput(countedLines(runs), history...)

	current := "second"
	for _, shutdown := range [][]string{{"--kill"}, nil} {
		node := c.pods("web")[0].Spec.Node
		c.must(0, append(c.dev("stop", node), shutdown...)...)
		c.eventually("the other node has the pod", func() (string, bool) {
			pods := c.pods("web")
			return fmt.Sprint(pods), len(pods) == 1 && pods[0].Spec.Node != node
		})
		c.prints(1, "node "+node+":", history...)
		apply(0, node)
		c.must(0, c.dev("start", node)...)
		c.awaitOutput(node+` +ready`, "get", "nodes")
		runs = append(runs, current, node)
		current = node
	}
	c.must(0, "-C", dir, "destroy", "--auto-approve")
	c.awaitOutput(countedLines(runs), history...)
	t.Log(c.must(0, append(history, "--tail", "1", "--timestamps")...))
}

// countedLines returns a pattern for exactly the output of some runs of countingStack.
func countedLines(releases []string) string {
	var pattern strings.Builder
	for _, release := range releases {
		for i := 1; i <= 100; i++ {
			fmt.Fprintf(&pattern, `web-\S+ \| %s-%d\n`, release, i)
		}
	}
	return "^" + pattern.String() + "$"
}

// advisedLogCommand returns the arguments of the command that the output of a failed apply recommends.
func advisedLogCommand(t *testing.T, output string) []string {
	t.Helper()
	advice := regexp.MustCompile(`To read the logs: berth (.*)`).FindStringSubmatch(output)
	if advice == nil {
		t.Fatalf("the apply names no command for the logs:\n%s", output)
	}
	return strings.Fields(advice[1])
}
