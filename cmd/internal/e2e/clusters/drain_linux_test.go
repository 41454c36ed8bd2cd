package clusters

import (
	"context"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// threeMembers has no disruption budget, and its volumes tie one member to each node.
const threeMembers = `
stateful_set "db" {
  replicas = 3
  start    = "together"

  pod {
    grace = "1s"

    volume "data" { size = "10Mi" }

    container "main" {
      image   = "shop/web:1"
      command = ["/web", "web"]
      pull    = "never"

      port "http" { port = 8080 }
      mount "data" { path = "/data" }

      readiness {
        period  = "500ms"
        timeout = "20s"
        http {
          path = "/healthz"
          port = "http"
        }
      }
    }
  }
}
`

// TestRebootsKeepAMajorityDrill reboots each node as soon as its drain succeeds, without waiting for anything else.
//
//tier:drill 1m20s
func TestRebootsKeepAMajorityDrill(t *testing.T) {
	shareMachine(t)
	c := startReal(t, "bdr", "10.233.91.0/24", "10.160.0.0/16", "--services", "10.161.0.0/16", "--masters", "1", "--nodes", "3")
	c.image("1", "")
	dir := filepath.Join(filepath.Dir(c.dir), "store")
	writeFile(t, filepath.Join(dir, "main.hcl"), threeMembers)
	c.must(0, "-C", dir, "apply", "--auto-approve")

	maintain := func(node string, flags ...string) output {
		out := c.run(append([]string{"node", "drain", node}, flags...)...)
		if out.code == 0 {
			c.must(0, c.dev("stop", node)...)
			if !c.majorityAnswers(node) {
				t.Fatalf("no majority answers while %s is down; its drain printed:\n%s", node, out.stdout)
			}
			c.must(0, c.dev("start", node)...)
		}
		c.must(0, "node", "uncordon", node)
		return out
	}
	for _, node := range []string{"n1", "n2", "n3"} {
		c.eventually(node+" has been rebooted", func() (string, bool) {
			out := maintain(node)
			return out.stderr, out.code == 0
		})
	}

	c.eventually("all members are ready", func() (string, bool) {
		out := c.must(0, "get", "stateful_sets").stdout
		return out, strings.Contains(out, "3/3")
	})
	c.must(0, c.dev("stop", "n3", "--kill")...)
	maintain("n1", "--timeout", "20s") // n3 still counts as ready
	c.eventually("n3 is lost", func() (string, bool) {
		condition := get[object.Node](c, "node/n3")[0].Status.Condition
		return string(condition), condition == object.NodeLost
	})
	for _, node := range []string{"n1", "n2"} {
		if out := maintain(node); out.code != cli.ExitPolicy {
			t.Errorf("the drain of %s ended with %d:\n%s%s", node, out.code, out.stdout, out.stderr)
		}
	}
	if !c.majorityAnswers("n3") {
		t.Error("no majority answers after the refused drains")
	}
}

// majorityAnswers asks each pod once, except on a node that is down, and reports whether two answer.
func (c *realCluster) majorityAnswers(down string) bool {
	ctx, cancel := context.WithTimeout(c.t.Context(), e2e.Patience)
	defer cancel()
	pods, client := get[object.Pod](c, "pods"), http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answers := make(chan bool, len(pods))
	for _, p := range pods {
		go func() {
			q, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.Status.Address+":8080/healthz", nil)
			if err != nil || p.Status.Address == "" || p.Spec.Node == down {
				answers <- false
				return
			}
			r, err := client.Do(q)
			answers <- err == nil && r.Body.Close() == nil && r.StatusCode == http.StatusOK
		}()
	}
	answered := 0
	for i := 0; i < len(pods) && answered < 2; i++ {
		if <-answers {
			answered++
		}
	}
	return answered == 2
}
