package clusters

import (
	"fmt"
	"net/http"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/node/runtime/registrytest"
)

const keptStack = `
variable "image" {}
variable "pull" { default = "missing" }

secret "registry" {
  namespace = "kept"
  data      = { username = "ci", password = "one" }
}

deployment "app" {
  namespace = "kept"

  pod {
    grace           = "1s"
    registry_secret = secret.registry.name

    container "main" {
      image = var.image
      pull  = var.pull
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

// droppedImage is a workload whose registry has deleted its pinned digest.
type droppedImage struct {
	*realCluster
	ref, digest string
	stack       func(args ...string) []string
}

// runDroppedImage deploys a private image with two platforms, and then moves its tag and deletes it in the registry.
func runDroppedImage(c *realCluster, registry *registrytest.Registry, program v1.Layer, copies int, flags ...string) droppedImage {
	variant := func(arch string) mutate.IndexAddendum {
		return mutate.IndexAddendum{Add: registrytest.Image(c.t, 1000, program), Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}}}
	}
	index := mutate.AppendManifests(empty.Index, variant("s390x"), variant(runtime.GOARCH))
	digest, _ := index.Digest()
	x := droppedImage{realCluster: c, ref: registry.Push(c.t, "app:main", index), digest: digest.String()}
	dir := filepath.Join(filepath.Dir(c.dir), "kept")
	writeFile(c.t, filepath.Join(dir, "main.hcl"), keptStack)
	x.stack = func(args ...string) []string {
		return slices.Concat([]string{"-C", dir}, args, []string{"--var", "image=" + x.ref, "--pin-images", "auto"}, flags)
	}
	digests := filepath.Join(c.t.TempDir(), "images.json") // the client has no login
	writeFile(c.t, digests, fmt.Sprintf(`{"images": {%q: %q}}`, x.ref, x.digest))
	registry.Set(registrytest.Faults{Password: "one"})
	c.must(0, x.stack("apply", "--auto-approve", "--images", digests)...)
	c.prints(0, "Pinned images were not checked", x.stack("plan")...)

	registry.Push(c.t, "app:main", registrytest.Image(c.t, 1000, program))
	registry.Delete(c.t, "app@"+x.digest)
	registry.Set(registrytest.Faults{})
	c.eventually("the image has its copies", func() (string, bool) {
		nodes := x.holders()
		return fmt.Sprint(nodes), len(nodes) == copies
	})
	c.prints(0, "New pods on "+runtime.GOARCH+" nodes start from the cluster's copies", x.stack("plan")...)
	return x
}

func (x droppedImage) holders() []string {
	for _, r := range get[object.ImageRecord](x.realCluster, "image_records") {
		if r.Spec.Digest == x.digest && len(r.Spec.Pulled) > 0 {
			return r.Spec.Pulled[0].Content.Nodes
		}
	}
	return nil
}

// servesOutside waits until a pod on another node answers with the pinned digest, and returns its node.
func (x droppedImage) servesOutside(former string) (node string) {
	x.t.Helper()
	x.eventually("the image runs on a node other than "+former, func() (seen string, done bool) {
		for _, p := range get[object.Pod](x.realCluster, "pods", "-n", "kept") {
			seen += p.Status.Message
			if !p.Status.Ready || p.Spec.Stop || p.Spec.Node == former {
				continue
			}
			if answer, err := (&http.Client{Timeout: 5 * time.Second}).Get("http://" + p.Status.Address + ":8080/healthz"); err == nil {
				answer.Body.Close()
				node = p.Spec.Node
				return p.Status.Containers[0].Image, strings.HasSuffix(p.Status.Containers[0].Image, x.digest)
			}
		}
		return seen, false
	})
	return node
}

// survivesDrain moves the pod to another node, and checks that another namespace gets no access to the copies.
func (x droppedImage) survivesDrain() {
	first := x.servesOutside("")
	x.must(0, "node", "drain", first, "--allow-outage", "--no-wait")
	x.servesOutside(first)
	x.must(0, x.declarePod("stranger", "", fmt.Sprintf("image = \"%s@%s\"", x.ref, x.digest), "--detach")...)
	x.awaitOutput(`berth\s+rollout\s+restart`, "why", "stranger")
}

// TestDroppedImageDrill loses the only node that has run an image, and then starts the image on nodes without a copy.
//
//tier:drill 6m
func TestDroppedImageDrill(t *testing.T) {
	shareMachine(t)
	registry := registrytest.Start(t)
	c := startReal(t, "bki", "10.230.61.0/24", "10.218.0.0/16", "--services", "10.219.0.0/16", "--masters", "1", "--nodes", "6", "--insecure", registry.Host)
	program := registrytest.Program(t, c.build("-X main.version=1 ", "./examples/shop/web"))
	c.must(0, "node", "cordon", "n6")
	released, agent := berthOf(t, releasedSource(t, e2e.Releases[3])), c.service("n6")
	c.kill("n6")
	agent.start(released)
	c.eventually("n6 has format 4", func() (string, bool) { return "", get[object.Node](c, "nodes")[5].Format() == 4 })
	x := runDroppedImage(c, registry, program, 3, "--var", "pull=always")
	lost := x.servesOutside("")
	c.must(0, c.dev("stop", lost, "--kill")...)
	node := x.servesOutside(lost)
	c.eventually("the lost copy is replaced", func() (string, bool) {
		nodes := x.holders()
		return fmt.Sprint(nodes), len(nodes) == 3 && !slices.Contains(nodes, lost)
	})
	for _, holder := range x.holders() {
		c.must(0, "node", "cordon", holder)
	}
	move := func() {
		c.must(0, "node", "cordon", node) // a drain would move its copy first
		for _, p := range get[object.Pod](c, "pods", "-n", "kept") {
			if p.Spec.Node == node {
				c.must(0, "delete", "-n", "kept", p.Name, "--now", "--no-wait")
			}
		}
		node = x.servesOutside(node)
	}
	registry.Set(registrytest.Faults{Down: true})
	if slices.Contains(x.holders(), node) {
		move()
	}
	c.must(0, "node", "uncordon", "n6")
	move()
	if node != "n6" {
		t.Errorf("the pod runs on %s, and not on the node of format 4", node)
	}
}
