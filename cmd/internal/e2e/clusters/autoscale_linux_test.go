package clusters

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// scaledShop is a front end that is named after its target. Its servers end at once on SIGTERM.
const scaledShop = `
deployment "NAME" {
  autoscale {
    min              = 2
    max              = 8
    warm_up          = "5s"
    scale_down_after = "3s"
    TARGET
  }

  update {
    surge             = 2
    unavailable       = 0
    progress_deadline = "3m"
  }

  pod {
    labels = { app = "NAME" }

    container "web" {
      image   = "shop/web:${var.release}"
      command = ["/web", "web"]
      pull    = "never"

      port "http" { port = 8080 }
      resources { cpu = "40m" }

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

service "NAME" {
  selector = deployment.NAME.pod.labels

  port "http" {
    port   = 80
    target = "http"
  }
}

ingress "NAME" {
  host = "NAME.test"

  path "/" { service = service.NAME.name }
}
`

// scaledFronts have a usual load that needs a little more than one and a half pods.
var scaledFronts = []struct {
	name, target, path string
	rate               int
}{
	{"requests", "requests_per_second = 20", "/", 31},
	{"cpu", `cpu = "70%"`, "/?work=10ms", 4},
}

// TestAutoscalingDrill triples the load at the ingresses and takes it back. Then it releases a crashing and a good
// version without any load. With AUTOSCALE_SPEED, which make bench sets, it also limits the time to the first new pod.
//
//tier:drill 1m20s alone
func TestAutoscalingDrill(t *testing.T) {
	c := startReal(t, "bas", "10.233.80.0/24", "10.180.0.0/16", "--services", "10.181.0.0/16", "--masters", "1", "--nodes", "2")
	program := c.image("1", "-X main.abrupt=yes")
	c.image("2", "")
	c.image("3", "-X main.broken=yes")
	dir, text := filepath.Join(filepath.Dir(c.dir), "scaled"), `variable "release" { default = "1" }`+"\n"
	for _, f := range scaledFronts {
		text += strings.NewReplacer("NAME", f.name, "TARGET", f.target).Replace(scaledShop)
	}
	writeFile(t, filepath.Join(dir, "main.hcl"), text)
	c.must(0, "-C", dir, "apply", "-auto-approve")
	nodes := get[object.Node](c, "nodes")

	stopUsual := c.loadFronts(program, nodes[0], 1)
	c.preemptWithGrace(nodes) // while the pods warm up
	c.awaitWarmFronts()
	c.awaitFronts(2, 2)
	tripled := time.Now()
	stopExtra := c.loadFronts(program, nodes[1], 2)
	c.awaitFronts(5, 6) // a server's own work for a request depends on the machine
	if os.Getenv("AUTOSCALE_SPEED") != "" {
		for _, f := range scaledFronts {
			took := c.readyTimes(f.name)[2].Sub(tripled)
			t.Logf("%s: the first new pod was ready %.1f s after the load had tripled; the goal is 10 s", f.name, took.Seconds())
			if took > 10*time.Second {
				t.Errorf("%s has missed the goal", f.name)
			}
		}
	}
	c.must(0, "-C", dir, "plan", "--detailed-exitcode")
	stopExtra()
	c.awaitFronts(2, 2)
	c.eventually("the surplus pods have ended", func() (string, bool) {
		pods := get[object.Pod](c, "pods")
		return fmt.Sprint(len(pods), " pods"), !slices.ContainsFunc(pods, func(p object.Pod) bool { return p.Spec.Stop && !p.Terminal() })
	})
	stopUsual()

	c.awaitFronts(2, 2)
	awaitRecovery := c.overload(nodes[0]) // during the releases, because it mostly waits
	idle := time.Now()
	c.must(cli.ExitFailed, "-C", dir, "apply", "-auto-approve", "-var", "release=3")
	c.must(0, "-C", dir, "apply", "-auto-approve", "-var", "release=2")
	c.awaitWarmFronts()
	for _, f := range scaledFronts {
		if s := get[object.Deployment](c, "deployment/"+f.name)[0].Status.Scale; s.Replicas != 2 || s.At.After(idle) || s.Problem != "" {
			t.Errorf("%s was scaled by its releases: %+v", f.name, s)
		}
	}
	awaitRecovery()
	for _, e := range get[object.Event](c, "events") {
		if strings.HasPrefix(e.Spec.Reason, "autoscale") {
			t.Logf("%s %s", e.Spec.About.Name, e.Spec.Message)
		}
	}
}

// loadFronts sends a multiple of the usual load to the ingress of a node until stop is called, which checks that no
// request was lost.
func (c *realCluster) loadFronts(program string, node object.Node, times int) (stop func()) {
	host, _, _ := strings.Cut(node.Status.Address, ":")
	var loads []*loaded
	for _, f := range scaledFronts {
		l := &loaded{name: f.name}
		l.cmd = exec.CommandContext(c.t.Context(), program, "load", "-rate", strconv.Itoa(times*f.rate), "-keepalive", "-host", f.name+".test", "http://"+host+f.path)
		l.cmd.Stdout, l.cmd.Stderr = &l.out, l
		if err := l.cmd.Start(); err != nil {
			c.t.Fatal(err)
		}
		loads = append(loads, l)
	}
	return func() {
		for _, l := range loads {
			if err := l.cmd.Process.Signal(syscall.SIGTERM); err != nil {
				c.t.Fatal(err)
			}
			_ = l.cmd.Wait() // its output has the result
			var r struct{ Sent, Lost int }
			if err := json.Unmarshal(l.out.Bytes(), &r); err != nil || r.Sent == 0 || r.Lost > 0 {
				c.t.Errorf("the load on %s: %v: %s", l.name, err, &l.out)
			}
			c.t.Logf("%s at %s: %d sent, %d lost", l.name, node.Name, r.Sent, r.Lost)
		}
	}
}

// readyTimes returns since when the serving pods of a deployment have been ready, in ascending order.
func (c *realCluster) readyTimes(deployment string) (times []time.Time) {
	for _, p := range get[object.Pod](c, "pods") {
		if strings.HasPrefix(p.Name, deployment+"-") && p.Status.Ready && !p.Spec.Stop {
			times = append(times, p.Status.ReadySince)
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times
}

// awaitFronts waits until each front end wants a number of pods in a range, and has them ready.
func (c *realCluster) awaitFronts(fewest, most int) {
	c.t.Helper()
	for _, f := range scaledFronts {
		c.eventually(fmt.Sprintf("%s has %d to %d pods", f.name, fewest, most), func() (string, bool) {
			d := get[object.Deployment](c, "deployment/"+f.name)[0]
			n := d.Replicas()
			return fmt.Sprintf("%+v", d.Status.Scale), fewest <= n && n <= most && len(c.readyTimes(f.name)) == n
		})
	}
}

// awaitWarmFronts waits until the usage of all pods has counted in full for a decision.
func (c *realCluster) awaitWarmFronts() {
	c.t.Helper()
	const warm = 6 * time.Second
	for _, f := range scaledFronts {
		c.eventually("the pods of "+f.name+" have warmed up", func() (string, bool) {
			times := c.readyTimes(f.name)
			return fmt.Sprint(times), len(times) > 0 && time.Since(times[len(times)-1]) > warm
		})
	}
}

// largePods is a deployment of which a node has room for one pod.
const largePods = `
deployment %q {
  replicas = %d

  pod {
    priority = %d
    preempt  = true
    grace    = "1h"

    container "web" {
      image   = "shop/web:2"
      command = ["/web", "web"]
      pull    = "never"
      env     = { LINGER = %q }

      port "http" { port = 8080 }
      resources { cpu = %q }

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

// preemptWithGrace fills the nodes and preempts a pod that needs some time after SIGTERM. If the victim got no signal,
// the other pod would wait for an hour, and if it were killed, the other pod would start too early.
func (c *realCluster) preemptWithGrace(nodes []object.Node) {
	const linger = 2 * time.Second
	apply := func(name string, replicas, priority int, linger time.Duration) {
		dir := filepath.Join(filepath.Dir(c.dir), name)
		writeFile(c.t, filepath.Join(dir, "main.hcl"), fmt.Sprintf(largePods, name, replicas, priority, linger, nodes[0].Status.CPU*55/100))
		c.must(0, "-C", dir, "apply", "-auto-approve")
	}
	apply("batch", len(nodes), 0, linger)
	apply("urgent", 1, 10, 0)
	events := slices.DeleteFunc(get[object.Event](c, "events"), func(e object.Event) bool { return e.Spec.Reason != "preempted" })
	if len(events) != 1 || len(c.readyTimes("batch")) != len(nodes)-1 {
		c.t.Fatalf("exactly one pod should have been preempted: %+v", events)
	}
	for _, p := range get[object.Pod](c, "pods") {
		if strings.HasPrefix(p.Name, "urgent-") {
			if waited := p.Status.Containers[0].Started.Sub(events[0].Spec.First); waited < linger {
				c.t.Errorf("%s started %s after the preemption, but its victim needs %s to end", p.Name, waited, linger)
			}
		}
	}
}
