package clusters

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const recoveryStack = `
berth {
  stack     = "shop"
  namespace = "shop"
}
namespace "shop" {}
variable "replicas" { default = 3 }
stateful_set "db" {
  pod {
    container "web" {
      image = "shop/web:1"
      mount "data" { path = "/data" }
    }
    volume "data" { size = "64Mi" }
  }
}
deployment "web" {
  replicas = var.replicas
  pod {
    labels = { app = "web" }
    container "web" {
      image = "shop/web:1"
      port "http" { port = 8080 }
    }
  }
}
service "web" {
  selector = { app = "web" }
  port "http" {
    port   = 80
    target = "http"
  }
}
`

// TestRecoveryDrill follows docs/recovery.md after the loss of two of three masters, after the loss of
// all masters with an older snapshot, and after a change of all addresses. No container may restart.
//
//tier:drill 1m20s
func TestRecoveryDrill(t *testing.T) {
	shareMachine(t)
	const oldNet, newNet = "10.233.14.", "10.233.15."
	c := startReal(t, "br", oldNet+"0/24", "10.214.0.0/16", "--services", "10.215.0.0/16", "--masters", "3", "--nodes", "3")
	tmp := t.TempDir()
	writeFile(t, filepath.Join(tmp, "main.hcl"), recoveryStack)
	c.image("1", "")
	c.must(0, "-C", tmp, "apply", "--auto-approve")
	running := func() map[string]string { return containers(append(c.pods("web"), c.pods("db")...)) }
	before := running()
	check := func() {
		t.Helper()
		c.nodesReady()
		c.eventually("the same containers run", func() (string, bool) {
			now := running()
			return fmt.Sprintf("%v\nnot %v", now, before), len(now) == 4 && maps.Equal(now, before)
		})
		c.must(0, "-C", tmp, "plan", "--detailed-exitcode")
		c.serviceReachesAllPods()
		c.must(0, "logs", "-n", "shop", "db-0") // the masters reach the node
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	lose := func(masters ...string) {
		for _, m := range masters {
			c.must(0, c.dev("stop", m, "--kill")...)
			must(os.RemoveAll(filepath.Join(c.dir, m)))
		}
	}
	recovery := []string{"cluster", "recover", "--auto-approve", "--no-service", "--master-data", filepath.Join(c.dir, "m1")}

	t.Log("two of three masters are lost")
	lose("m2", "m3")
	c.must(0, c.dev("stop", "m1")...)
	c.must(0, recovery...)
	c.must(0, c.dev("up")...)
	check()

	t.Log("all masters are lost, and the snapshot does not have the current pods")
	snapshot, keys := filepath.Join(tmp, "old.snap"), filepath.Join(tmp, "keys")
	c.must(0, "snapshot", "save", snapshot)
	for _, p := range []string{"db-0", c.pods("web")[0].Name} {
		c.must(0, "delete", "pod", p, "-n", "shop")
	}
	c.eventually("both pods are replaced", func() (string, bool) {
		now := running()
		kept := slices.DeleteFunc(slices.Collect(maps.Keys(now)), func(name string) bool { return now[name] != before[name] })
		return fmt.Sprint(now), len(now) == 4 && len(kept) == 2
	})
	before = running()
	c.must(0, c.dev("stop", "m1", "--kill")...)
	must(os.Rename(filepath.Join(c.dir, "m1"), keys))
	lose("m2", "m3")
	c.must(0, append(recovery, "--snapshot", snapshot, "--keys", keys, "--name", "m1", "--advertise", oldNet+"11")...)
	c.must(0, c.dev("up")...)
	check()

	t.Log("all machines get new addresses")
	for _, host := range []string{"m1", "m2", "m3", "n1", "n2", "n3"} {
		c.kill(host) // the pods go on
		if out, err := exec.Command("ip", "-n", c.name+"-"+host, "-4", "address", "flush", "dev", "eth0").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	hosts, err := os.ReadFile(filepath.Join(c.dir, "dev.json"))
	must(err)
	writeFile(t, filepath.Join(c.dir, "dev.json"), strings.ReplaceAll(string(hosts), oldNet, newNet))
	c.must(0, c.dev("up")...) // it starts all of them with new --listen and --join
	c.eventually("the cluster has only new addresses", func() (string, bool) {
		out := c.run("master", "list").stdout
		for _, n := range get[object.Node](c, "nodes") {
			out += n.Status.Address + "\n"
		}
		return out, strings.Count(out, newNet) == 9 && !strings.Contains(out, oldNet)
	})
	check()
	c.must(0, "-C", tmp, "apply", "--auto-approve", "--var", "replicas=5")
	c.serviceReachesAllPods()
	if lines := c.grep("cannot get a certificate", "cannot record"); lines != "" {
		t.Errorf("not all machines have followed their addresses:\n%s", lines)
	}
}

// serviceReachesAllPods waits until each pod of the service web has answered through one node.
func (c *realCluster) serviceReachesAllPods() {
	c.t.Helper()
	url := strings.TrimSpace(c.must(0, c.dev("open", "--print", "web", "-n", "shop")...).stdout)
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	missing := map[string]bool{}
	for _, p := range c.pods("web") {
		missing[p.Name] = true
	}
	c.eventually("all pods have answered at "+url, func() (string, bool) {
		r, err := client.Get(url)
		if err != nil {
			return err.Error(), false
		}
		defer r.Body.Close()
		var answer struct{ Pod string }
		err = json.NewDecoder(r.Body).Decode(&answer)
		delete(missing, answer.Pod)
		return fmt.Sprint(missing, err), len(missing) == 0
	})
}
