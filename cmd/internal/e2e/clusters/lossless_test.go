//go:build linux

package clusters

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// loaded is a load from one host of the cluster to one address.
type loaded struct {
	name string
	cmd  *exec.Cmd
	out  bytes.Buffer
	sent atomic.Int64 // as it reports every second
}

// Write takes the lines that report how far the load is: "N sent, M lost".
func (l *loaded) Write(b []byte) (int, error) {
	for line := range strings.Lines(string(b)) {
		if n, err := strconv.ParseInt(strings.SplitN(line, " ", 2)[0], 10, 64); err == nil {
			l.sent.Store(n)
		}
	}
	return len(b), nil
}

// lossless is a configuration whose servers end at once on SIGTERM.
const lossless = `
variable "release"  { default = "1" }
variable "replicas" { default = 4 }

deployment "web" {
  replicas = var.replicas

  update {
    surge             = 1
    unavailable       = 0
    progress_deadline = "3m"
  }

  pod {
    labels = { app = "web" }
    grace  = "5s"

    container "web" {
      image   = "shop/web:${var.release}"
      command = ["/web", "web"]
      pull    = "never"

      port "http" { port = 8080 }

      resources {
        cpu    = "50m"
        memory = "32Mi"
      }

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

service "web" {
  selector = deployment.web.pod.labels
  type     = "node_port"

  port "http" {
    port   = 80
    target = "http"
  }
}

ingress "web" {
  host = "shop.test"

  path "/" { service = service.web.name }
}
`

// TestNoRequestIsLost rolls, scales down, drains, reverts and reboots a node under a steady load of
// new and kept connections to the service's address, its node port and the ingress.
// The servers end at once on SIGTERM: what keeps requests from being lost is that
// every node has taken a pod out before it receives that signal.
func TestNoRequestIsLost(t *testing.T) {
	c := startReal(t, "bl", "10.233.8.0/24", "10.235.0.0/16", "--services", "10.248.0.0/16", "--masters", "1", "--nodes", "3")
	tmp := filepath.Dir(c.dir)
	program := c.build("", "./examples/shop/web")
	c.image("1", "-X main.abrupt=yes")
	c.image("2", "-X main.abrupt=yes")
	c.image("3", "-X main.broken=yes")
	dir := filepath.Join(tmp, "lossless")
	writeFile(t, filepath.Join(dir, "main.hcl"), lossless)
	// No load balancer has to notice the drain.
	writeFile(t, filepath.Join(dir, "network.hcl"), `network "cluster" { drain_delay = "1s" }`)
	c.must(0, "node", "cordon", "n3") // the clients are on another node than the servers
	c.must(0, "-C", dir, "apply", "-auto-approve")

	svc := get[object.Service](c, "services")[0]
	nodes := get[object.Node](c, "nodes")
	host := strings.Split(nodes[0].Status.Address, ":")[0]
	urls := map[string][]string{
		"service":   {"http://" + svc.Spec.Address + "/"},
		"node port": {"http://" + host + ":" + strconv.Itoa(svc.Spec.Ports[0].NodePort) + "/"},
		"ingress":   {"-host", "shop.test", "http://" + host + "/"},
	}
	if lost := c.round(dir, program, urls); len(lost) > 0 {
		t.Fatalf("%s\nwhat the nodes say:\n%s", strings.Join(lost, "\n"), c.grep("before all nodes have acknowledged", "cannot apply the network state", "mended"))
	}
}

// reboot shuts a node down and starts it again: its pods return with it, whole. On a slow machine, the node may be away
// for longer than timing.BrokenNode. Only then may its pods be replaced.
func (c *realCluster) reboot(node string) {
	c.t.Helper()
	on := func() (pods []object.Pod) {
		for _, p := range get[object.Pod](c, "pods") {
			if p.Spec.Node == node && !p.Spec.Stop {
				pods = append(pods, p)
			}
		}
		return pods
	}
	before := on()
	if len(before) == 0 {
		c.t.Fatalf("no pod is on %s", node)
	}
	began := time.Now()
	c.must(0, c.dev("stop", node)...)
	for _, p := range on() {
		isReplaced := p.Status.Phase == object.PodLost
		if p.Status.Ready || p.Status.Reason != "node_stopped" && !isReplaced {
			c.t.Errorf("%s of a node that is down: %+v", p.Name, p.Status)
		}
	}
	c.must(0, c.dev("start", node)...)
	c.eventually("the pods of "+node+" are ready again", func() (string, bool) {
		seen, ok := "", true
		pods := get[object.Pod](c, "pods")
		for _, p := range pods {
			if after := p.CreatedAt.Sub(began); after > 0 {
				if after < timing.BrokenNode {
					c.t.Fatalf("%s has replaced a pod of %s after only %s", p.Name, node, after)
				}
				seen += fmt.Sprintf("%s is new and %s; ", p.Name, p.Status.Phase)
				ok = ok && p.Status.Ready
			}
		}
		for _, p := range before {
			i := slices.IndexFunc(pods, func(x object.Pod) bool { return x.Name == p.Name && x.Created == p.Created })
			if i < 0 {
				if time.Since(began) < timing.BrokenNode {
					c.t.Fatalf("%s was given to another node", p.Name)
				}
				continue
			}
			s := pods[i].Status
			seen += fmt.Sprintf("%s %s %s; ", p.Name, s.Phase, s.Reason)
			ok = ok && s.Ready && s.Reason == "" && s.Containers[0].Restarts == p.Status.Containers[0].Restarts+1
		}
		return seen, ok
	})
}

// round puts the load on, does all that moves pods, and says what was lost.
func (c *realCluster) round(dir, program string, urls map[string][]string) (lost []string) {
	loads := c.startLoads(program, 350, urls)
	c.must(0, "-C", dir, "apply", "-auto-approve", "-var", "release=2")
	c.must(cli.ExitFailed, "-C", dir, "apply", "-auto-approve", "-var", "release=3")
	c.must(0, "-C", dir, "apply", "-auto-approve", "-var", "release=2", "-var", "replicas=2")
	c.must(0, "-C", dir, "apply", "-auto-approve", "-var", "release=2", "-var", "replicas=4")
	c.must(0, "node", "drain", "n1")
	c.must(0, "node", "uncordon", "n1")
	c.must(0, "-C", dir, "apply", "-auto-approve", "-var", "release=1")
	c.reboot("n2")

	return c.endLoads(loads, 50000)
}

// startLoads sends requests from the node n3 to some addresses, on new and on kept connections.
func (c *realCluster) startLoads(program string, rate int, urls map[string][]string) []*loaded {
	t := c.t
	var loads []*loaded
	for _, name := range slices.Sorted(maps.Keys(urls)) {
		for _, keep := range []string{"-keepalive=false", "-keepalive=true"} {
			l := &loaded{name: name + " " + keep}
			args := append([]string{"--net=/run/netns/" + c.name + "-n3", program, "load", "-rate", strconv.Itoa(rate), "-requests", "1000000", "-clients", "32", keep}, urls[name]...)
			l.cmd = exec.Command("nsenter", args...)
			l.cmd.Stdout, l.cmd.Stderr = &l.out, l
			if err := l.cmd.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = l.cmd.Process.Kill() }) // when the test ends early
			loads = append(loads, l)
		}
	}
	return loads
}

// endLoads ends the loads when they have sent enough requests, and returns what they have lost.
func (c *realCluster) endLoads(loads []*loaded, least int64) (lost []string) {
	t := c.t
	sent := func() (n int64) {
		for _, l := range loads {
			n += l.sent.Load()
		}
		return n
	}
	for n := sent(); n < least; n = sent() { // a busy machine takes its time
		c.eventually("more requests have been sent", func() (string, bool) { return fmt.Sprint(n), sent() > n })
	}
	for _, l := range loads {
		if err := l.cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	for _, l := range loads {
		_ = l.cmd.Wait() // its output has the result
		var r struct {
			Sent, Lost int
			Errors     []string
			Pods       map[string]int
		}
		if err := json.Unmarshal(l.out.Bytes(), &r); err != nil {
			t.Fatalf("%s: %v: %s", l.name, err, l.out.String())
		}
		if r.Lost > 0 {
			lost = append(lost, fmt.Sprintf("%s: %d of %d requests lost:\n%s", l.name, r.Lost, r.Sent, strings.Join(r.Errors, "\n")))
		}
		t.Logf("%s: %d sent, %d lost, to %d pods %s", l.name, r.Sent, r.Lost, len(r.Pods), strings.Join(r.Errors, "; "))
	}
	return lost
}
