package clusters

import (
	"cmp"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/node/runtime/registrytest"
)

// privateMember has one pod, which must stop before its successor starts.
const privateMember = `
variable "image" {}

secret "registry" {
  data = { username = "ci", password = "one" }
}

stateful_set "db" {
  replicas = 1

  pod {
    grace           = "1s"
    registry_secret = secret.registry.name

    volume "data" { size = "10Mi" }

    container "main" {
      image = var.image
      args  = ["web"]

      mount "data" { path = "/data" }

      readiness {
        period  = "200ms"
        timeout = "20s"
        tcp { port = 8080 }
      }
    }
  }
}
`

// privateSingle is such a pod without data.
const privateSingle = `
variable "image" {}

deployment "web" {
  update { strategy = "recreate" }

  pod {
    grace           = "1s"
    registry_secret = "registry"

    container "main" {
      image = var.image
      args  = ["web"]

      readiness {
        period  = "200ms"
        timeout = "20s"
        tcp { port = 8080 }
      }
    }
  }
}
`

// TestPodsServeWhileImagesArriveDrill updates, moves and drains a pod while its registry stalls or refuses.
//
//tier:drill 40s
func TestPodsServeWhileImagesArriveDrill(t *testing.T) {
	shareMachine(t)
	registry := registrytest.Start(t)
	c := startReal(t, "bpa", "10.230.12.0/24", "10.144.0.0/16", "--services", "10.145.0.0/16", "--masters", "1", "--nodes", "2", "--insecure", registry.Host)
	program := registrytest.Program(t, c.build("-X main.version=1 ", "./examples/shop/web"))
	dir := filepath.Join(filepath.Dir(c.dir), "store")
	writeFile(t, filepath.Join(dir, "main.hcl"), privateMember)
	apply := func(tag string) []string {
		return []string{"-C", dir, "apply", "--auto-approve", "--var", "image=" + registry.Push(t, tag, registrytest.Image(t, 200_000, program))}
	}
	working := registrytest.Faults{Password: "one"}
	registry.Set(working)
	c.must(0, apply("db:1")...)

	newest := func() object.Pod {
		return slices.MaxFunc(get[object.Pod](c, "pods"), func(a, b object.Pod) int { return cmp.Compare(a.Created, b.Created) })
	}
	// servesUntilRepaired runs a command during a fault. The pod has to answer until the command and berth why show the
	// wait, and to be replaced when the registry works again.
	servesUntilRepaired := func(fault registrytest.Faults, shown, waiter string, args ...string) {
		t.Helper()
		old, wait := newest(), regexp.MustCompile(`waits for images on n\d before it stops pods: .*`+shown)
		registry.Set(fault)
		printed, err := os.Create(filepath.Join(t.TempDir(), "output"))
		if err != nil {
			t.Fatal(err)
		}
		defer printed.Close()
		command := exec.CommandContext(t.Context(), c.bin, args...)
		command.Env, command.Stdout, command.Stderr = c.env, printed, printed
		if err := command.Start(); err != nil {
			t.Fatal(err)
		}
		c.eventually("the wait is shown", func() (string, bool) {
			text, _ := os.ReadFile(printed.Name())
			why := c.run("why", waiter)
			answer, err := (&http.Client{Timeout: e2e.Patience}).Get("http://" + old.Status.Address + ":8080/healthz")
			if err != nil {
				t.Fatalf("the pod does not answer: %v\n%s", err, text)
			}
			defer answer.Body.Close()
			return string(text) + why.stdout + why.stderr, wait.Match(text) && wait.MatchString(why.stdout)
		})
		registry.Set(working)
		if err := command.Wait(); err != nil {
			text, _ := os.ReadFile(printed.Name())
			t.Fatalf("berth %v: %v\n%s", args, err, text)
		}
		c.eventually("the successor is ready", func() (string, bool) {
			p := newest()
			return p.Status.Message, p.Created > old.Created && p.Status.Ready
		})
	}
	servesUntilRepaired(registrytest.Faults{Password: "one", StallAfter: 100_000}, `downloading \S+/db:2: \d+% of`, "stateful_set/db", apply("db:2")...)
	servesUntilRepaired(registrytest.Faults{Password: "two"}, "refuses access", "volume/db-0-data", "volume", "move", "db-0-data", "--auto-approve")

	dir = filepath.Join(filepath.Dir(c.dir), "site")
	writeFile(t, filepath.Join(dir, "main.hcl"), privateSingle)
	c.must(0, apply("web:1")...)
	drained := newest().Spec.Node
	servesUntilRepaired(registrytest.Faults{Password: "two"}, "refuses access", "deployment/web", "node", "drain", drained, "--allow-outage")

	// The emptier node lacks the image of the last good release, and the registry is down when the next one fails.
	registry.Set(registrytest.Faults{})
	c.must(0, append(apply("web:2"), "--pin-images", "auto")...)
	c.must(0, "node", "uncordon", drained)
	registry.Set(registrytest.Faults{Down: true})
	writeFile(t, filepath.Join(dir, "main.hcl"), strings.Replace(privateSingle, `args  = ["web"]`, `command = ["/missing"]`, 1))
	out := c.must(4, "-C", dir, "apply", "--auto-approve", "--var", "image="+registry.Host+"/web:1")
	answer, err := (&http.Client{Timeout: e2e.Patience}).Get("http://" + newest().Status.Address + ":8080/healthz")
	if err != nil || !strings.Contains(out.stdout, "-> "+drained) {
		t.Fatalf("the release should go to %s, and the pod should answer after its revert: %v\n%s%s", drained, err, out.stdout, out.stderr)
	}
	answer.Body.Close()

	runDroppedImage(c, registry, program, 2).survivesDrain()
}
