package clusters

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// entranceStack is an application behind two ingress nodes. Its arguments are a certificate and its key.
const entranceStack = `
daemon_set "echo" {
  pod {
    labels = { app = "echo" }
    container "echo" {
      image = "t/echo:1"
      pull  = "never"
      args  = ["serve"]
      readiness {
        timeout = "20s"
        period  = "1s"
        tcp { port = 7080 }
      }
    }
  }
}

service "echo" {
  selector = daemon_set.echo.pod.labels
  aliases  = ["my_echo"]
  port "http" { port = 7080 }
  port "tcp" { port = 7000 }
  port "udp" {
    port     = 7000
    protocol = "udp"
  }
}

secret "tls" { data = { certificate = %q, key = %q } }

ingress "site" {
  host = "site.test"
  tls {
    secret   = secret.tls.name
    redirect = false
  }
  path "/" {
    service         = service.echo.name
    port            = "http"
    connect_timeout = "1m"
  }
}

ingress "ports" {
  port "tcp" {
    port    = 7000
    service = service.echo.name
    target  = "tcp"
  }
  port "udp" {
    port     = 7000
    protocol = "udp"
    service  = service.echo.name
  }
}
`

// ingressNode is a node whose agent runs with --keep-pods, as under systemd.
type ingressNode struct {
	*service
	address, resolver string
}

// keepingPods restarts all agents with --keep-pods.
func (c *realCluster) keepingPods(bin string) (nodes []ingressNode) {
	for _, n := range get[object.Node](c, "nodes") {
		address, _, _ := net.SplitHostPort(n.Status.Address)
		x := ingressNode{c.service(n.Name, "--keep-pods"), address, netip.MustParsePrefix(n.Spec.PodRange).Addr().Next().String()}
		c.kill(n.Name)
		x.start(bin)
		nodes = append(nodes, x)
	}
	return nodes
}

// awaitNoStandIn waits until the node has no stand-in process.
func (n ingressNode) awaitNoStandIn() {
	n.c.t.Helper()
	host, err := os.Stat("/run/netns/" + n.c.name + "-" + n.host)
	if err != nil {
		n.c.t.Fatal(err)
	}
	n.c.eventually("the stand-in of "+n.host+" has ended", func() (string, bool) {
		return "", !slices.ContainsFunc(processes("\x00stand-in\x00"), func(pid int) bool {
			ns, err := os.Stat(fmt.Sprintf("/proc/%d/ns/net", pid))
			return err == nil && os.SameFile(host, ns)
		})
	})
}

// requireClosed fails if the node accepts a connection, on which a client would wait in vain.
func (n ingressNode) requireClosed() {
	n.c.t.Helper()
	for _, port := range []string{"80", "443", "7000"} {
		if conn, err := net.Dial("tcp", net.JoinHostPort(n.address, port)); err == nil {
			conn.Close()
			n.c.t.Errorf("%s still accepts connections at port %s", n.host, port)
		}
	}
}

// TestAgentsRestartUnderLoadDrill restarts each agent while clients use all its ports, the second one while the master
// does not answer. No request may fail, and the clients must be served even while no agent runs.
//
//tier:drill 40s
func TestAgentsRestartUnderLoadDrill(t *testing.T) {
	shareMachine(t)
	c := startReal(t, "enr", "10.233.60.0/24", "10.130.0.0/16", "--services", "10.131.0.0/16", "--masters", "1", "--nodes", "2")
	dir, archive := filepath.Join(t.TempDir(), "site"), filepath.Join(t.TempDir(), "echo.tar")
	c.must(0, "image", "pack", c.build("", "./cmd/internal/e2e/clusters/testdata/echo"), "--tag", "t/echo:1", "--out", archive)
	c.must(0, "image", "import", archive)
	pair := selfSigned(t, "site.test", 0)
	writeFile(t, filepath.Join(dir, "main.hcl"), fmt.Sprintf(entranceStack, pair.Chain, pair.Key))
	c.must(0, "-C", dir, "apply", "-auto-approve")
	nodes := c.keepingPods(c.bin)
	load := c.loadEntrances(nodes)

	master := c.pid("m1")
	defer func() { _ = syscall.Kill(master, syscall.SIGCONT) }()
	for _, n := range nodes {
		stream, err := n.client(&http.Transport{}).Get("http://site.test/events")
		if err != nil || stream.StatusCode != http.StatusOK {
			t.Fatalf("the event stream: %v, %v", stream, err)
		}
		// The rest of this request is sent only when the agent has ended the stream, and so is closing.
		body := io.MultiReader(strings.NewReader("slow"), untilEnd{stream.Body})
		slow := make(chan error, 1)
		go func() { slow <- post(n.client(&http.Transport{}), "http://site.test/", body, "slow") }()
		load.awaitProgress()
		n.stop()
		if err := <-slow; err != nil {
			t.Errorf("a request that was open when %s stopped: %v", n.host, err)
		}
		stream.Body.Close()
		load.awaitProgress()
		n.start(c.bin)
		n.awaitNoStandIn()
		load.awaitProgress()
		if err := syscall.Kill(master, syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
	}
	load.stop()

	_ = syscall.Kill(master, syscall.SIGCONT)
	for _, n := range nodes { // as at a shutdown, or when the package is removed
		_ = n.cmd.Process.Signal(syscall.SIGPWR)
	}
	for _, n := range nodes {
		if err := n.cmd.Wait(); err != nil {
			t.Error(err)
		}
		n.cmd = nil
		n.requireClosed()
	}
}

// untilEnd is an empty reader that ends when another one does.
type untilEnd struct{ other io.Reader }

func (r untilEnd) Read([]byte) (int, error) {
	_, _ = io.Copy(io.Discard, r.other)
	return 0, io.EOF
}
