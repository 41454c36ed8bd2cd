package browser

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/chromedp/chromedp"
)

// stagingStacks roll in the order of their names, so the last one makes a release fail.
var stagingStacks = map[string]string{
	"data": `
namespace "staging" {}
stateful_set "db" {
  pod {
    container "db" {
      image = "postgres:17"
      mount "data" { path = "/data" }
    }
    volume "data" { size = "1Gi" }
  }
}
config_map "settings" { data = { release = var.release } }`,
	"front": `
deployment "web" {
  pod {
    labels = { app = "web" }
    container "web" {
      image = "shop:${var.release}"
      port "http" { port = 80 }
    }
  }
}
deployment "worker" {
  replicas = 0
  pod {
    container "worker" { image = "worker:3" }
  }
}
service "web" {
  selector = deployment.web.pod.labels
  port "http" { port = 80 }
}
ingress "shop" {
  host = "staging.shop.example"
  path "/" { service = service.web.name }
}
node "n1" { labels = { "berth/ingress" = "true" } }`,
}

// commitStaging writes stagingStacks into a new repository, and returns its directory and commit.
func commitStaging(t *testing.T) (dir, commit string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range stagingStacks {
		text = fmt.Sprintf("berth {\nstack = %q\nnamespace = \"staging\"\n}\nvariable \"release\" {}%s\n", name, text)
		if err := errors.Join(os.Mkdir(filepath.Join(dir, name), 0o700), os.WriteFile(filepath.Join(dir, name, "main.hcl"), []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	git := exec.Command("sh", "-c", "git init -q && git add . && git -c user.name=Ann -c user.email=ann@example.com commit -qm first && git rev-parse HEAD")
	git.Dir, git.Env = dir, []string{"PATH=" + os.Getenv("PATH")}
	out, err := git.Output()
	if err != nil {
		t.Fatal(err)
	}
	return dir, string(out[:12])
}

func testPageEnvironments(t *testing.T, browser context.Context) {
	w := newPageWorld(t, 1, time.Hour)
	dir, commit := commitStaging(t)
	w.berth(cli.ExitOK, "apply", "--auto-approve", "--var", "release=1")
	w.berth(cli.ExitOK, "apply", "--auto-approve", "--all", dir, "--environment", "trial", "--var", "release=1")
	address, _ := w.ui()
	p := openTab(t, browser, address)
	const web = `✓\s+deployment.web in staging\s+1/1 ready\s+shop:1\s+http://staging.shop.example/`
	p.sees(`trial\s+healthy\s+release 1, commit ` + commit + `, by ann`)
	p.sees(`front\s+healthy\s+revision 1, commit ` + commit)
	p.sees(web)
	p.sees(`–\s+deployment.worker in staging\s+no pods are desired\s+worker:3`)
	p.sees(`volume.db-0-data in staging\s+1Gi on n\d`)
	p.sees(`Stacks without an environment\s+healthy\s+shop\s+healthy`)
	count := func(selector string, want int) {
		t.Helper()
		until(p, fmt.Sprintf("has %d of %s", want, selector), func() (int, bool) {
			n := ask(p, chromedp.Evaluate[int](fmt.Sprintf("document.querySelectorAll(%q).length", selector)))
			return n, n == want
		})
	}
	count(`a[href="http://staging.shop.example/"]`, 2)
	count(`#nodes .pod.ready:not(.old)[data-pod="staging/db-0"]`, 1)

	w.berth(cli.ExitFailed, "apply", "--auto-approve", "--all", dir, "--environment", "trial", "--var", "release=broken", "--on-failure", "pause")
	p.sees(`Release 2 of trial is paused\s+.*\s+Cause: deployment.web in staging, of the stack front`)
	p.sees(`trial\s+failing`)
	count(".problem", 1)
	w.berth(cli.ExitOK, strings.Fields(p.sees(`Revert all its stacks\s+berth (.*)`)[1])...)
	p.sees(`1 release has failed`)
	p.sees(`Release 2 of trial failed and was reverted\s+.*\s+Cause: the stack front.\s+aborted by ann`)
	p.sees(`trial\s+healthy\s+release 1, .*\s+release 2 failed and was reverted`)
	p.sees(web)
	count(".problem", 1)
	count(".rollout", 2) // the other one is that of the stack without an environment
	p.works("a reverted release")

	p.do(chromedp.Navigate(strings.Replace(address, "#", "?filter=trial#", 1)))
	p.sees(web)
	count(".environment", 1)
}
