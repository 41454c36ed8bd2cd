package clusters

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	ociregistry "github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/miekg/dns"
	"github.com/vishvananda/netns"

	"github.com/berthdev/berth/cluster/clustertest/machine"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// computer is a network and a mount namespace, which end with the test.
type computer struct {
	t   *testing.T
	pid int
}

func newComputer(t *testing.T) computer {
	t.Helper()
	holder := exec.CommandContext(context.WithoutCancel(t.Context()), "unshare", "--net", "--mount", "sh", "-c", "ip link set lo up && echo ready && cat")
	in, _ := holder.StdinPipe()
	out, _ := holder.StdoutPipe()
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		_ = holder.Wait() // it has only held the namespaces
	})
	if _, err := out.Read(make([]byte, 8)); err != nil {
		t.Fatal(err)
	}
	return computer{t, holder.Process.Pid}
}

// enter is the beginning of a command that runs on the computer.
func (c computer) enter() string {
	return fmt.Sprintf("nsenter --target %d --net --mount --wd=.", c.pid)
}

func (c computer) sh(script string) string {
	c.t.Helper()
	words := append(strings.Fields(c.enter()), "sh", "-ec", script)
	out, err := exec.CommandContext(c.t.Context(), words[0], words[1:]...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// inside calls f on a thread in the computer's network.
func (c computer) inside(f func() error) {
	c.t.Helper()
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		ns, err := netns.GetFromPid(c.pid)
		if err == nil {
			defer ns.Close()
			if err = netns.Set(ns); err == nil {
				err = f()
			}
		}
		done <- err
	}()
	if err := <-done; err != nil {
		c.t.Fatal(err)
	}
}

func (c computer) serveHTTP(address string, h http.Handler) {
	c.inside(func() error {
		l, err := net.Listen("tcp4", address)
		if err == nil {
			server := &http.Server{Handler: h, ReadHeaderTimeout: time.Minute}
			go func() { _ = server.Serve(l) }() // it ends with Close
			c.t.Cleanup(func() { server.Close() })
		}
		return err
	})
}

func (c computer) serveDNS(address string, h dns.HandlerFunc) {
	c.inside(func() error {
		conn, err := net.ListenPacket("udp4", address)
		if err == nil {
			go func() { _ = dns.ActivateAndServe(nil, conn, h) }() // it ends with Close
			c.t.Cleanup(func() { conn.Close() })
		}
		return err
	})
}

// answerForRegistry knows only the name of the registry in the test's LAN.
func answerForRegistry(w dns.ResponseWriter, q *dns.Msg) {
	a := new(dns.Msg).SetReply(q)
	a.RecursionAvailable = true
	if asked := q.Question[0]; asked.Name != "registry.lan.test." {
		a.Rcode = dns.RcodeNameError
	} else if asked.Qtype == dns.TypeA {
		a.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: asked.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 1}, A: net.IPv4(10, 188, 9, 1)}}
	}
	_ = w.WriteMsg(a) // the client asks again
}

// registryWithWeb returns a registry with the demo's program as web:1.
func (c *realCluster) registryWithWeb() http.Handler {
	c.t.Helper()
	check := func(err error) {
		c.t.Helper()
		if err != nil {
			c.t.Fatal(err)
		}
	}
	dir, handler := c.t.TempDir(), ociregistry.New(ociregistry.Logger(log.New(io.Discard, "", 0)))
	c.must(0, "image", "pack", c.build("", "./examples/shop/web"), "--tag", "web:1", "--out", filepath.Join(dir, "web.tar"))
	check(exec.CommandContext(c.t.Context(), "tar", "-C", dir, "-xf", filepath.Join(dir, "web.tar")).Run())
	index, err := layout.ImageIndexFromPath(dir)
	check(err)
	manifest, err := index.IndexManifest()
	check(err)
	image, err := index.Image(manifest.Manifests[0].Digest)
	check(err)
	server := httptest.NewServer(handler)
	defer server.Close()
	tag, err := name.NewTag(server.Listener.Addr().String() + "/web:1")
	check(err)
	check(remote.Write(tag, image))
	return handler
}

const fetchingJobs = `
job "fetch" {
  for_each = { lan = "registry.lan.test:5000", local = "localhost:5001" }
  pod {
    container "c" {
      image = "${each.value}/web:1"
      args  = ["load", "-requests", "3", "http://registry.lan.test:5000/v2/web/tags/list"]
    }
  }
}`

// TestDevClusterBehindAFirewallDrill runs dev up on a computer whose firewall drops what Docker and ufw drop. Its
// router, one hop away, has a registry and a name server, and no route to the cluster.
//
//tier:drill 20s
func TestDevClusterBehindAFirewallDrill(t *testing.T) {
	if testing.Short() || !machine.Privileged() {
		t.Skip("network namespaces and containers need root")
	}
	shareMachine(t)
	for resolver, nameServer := range map[string]string{"systemd-resolved": "127.0.0.53", "router": "10.188.9.1"} {
		t.Run(resolver, func(t *testing.T) { devClusterBehindAFirewall(t, nameServer) })
	}
}

func devClusterBehindAFirewall(t *testing.T, nameServer string) {
	tmp, err := os.MkdirTemp("", "bf") //nolint:usetesting // the name of the test would be too long for sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(tmp) })
	pc, router := newComputer(t), newComputer(t)
	pc.sh(fmt.Sprintf(`ip link add lan type veth peer name lan netns %d; ip address add 10.188.9.2/24 dev lan; ip link set lan up; ip route add default via 10.188.9.1
		echo nameserver %s >%s/resolv.conf; mount --bind %[3]s/resolv.conf /etc/resolv.conf; mount -t tmpfs tmpfs /run; echo 0 >/proc/sys/net/ipv4/ip_forward
		iptables -P FORWARD DROP; iptables -P INPUT DROP; iptables -A INPUT -i lo -j ACCEPT; iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT`, router.pid, nameServer, tmp))
	router.sh("ip address add 10.188.9.1/24 dev lan; ip link set lan up")

	c := &realCluster{t: t, name: "bf", bin: filepath.Join(tmp, "berth"), dir: filepath.Join(tmp, "dev"), tree: e2e.Root}
	c.env = append(os.Environ(), "BERTH_CONFIG="+filepath.Join(tmp, "config"), "HOME="+tmp, "BERTH_CLUSTER=", "BERTH_ADDR=", "SUDO_USER=")
	for path, text := range map[string]string{c.bin: fmt.Sprintf("#!/bin/sh\nexec %s %s \"$@\"\n", pc.enter(), berthOf(t, e2e.Root)), filepath.Join(tmp, "main.hcl"): fetchingJobs} {
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil { //nolint:gosec // one is a program
			t.Fatal(err)
		}
	}
	images := c.registryWithWeb()
	router.serveHTTP("10.188.9.1:5000", images)
	router.serveDNS("10.188.9.1:53", answerForRegistry)
	pc.serveHTTP("127.0.0.1:5001", images)
	pc.serveDNS("127.0.0.53:53", answerForRegistry)

	const state = "iptables -S; iptables -t nat -S; ip -brief link; ip -4 route; cat /proc/sys/net/ipv4/ip_forward; ls /run/netns 2>/dev/null || true"
	before := pc.sh(state)
	t.Cleanup(func() { c.run(c.dev("down")...) })
	c.must(0, c.dev("up", "--masters", "1", "--nodes", "2", "--insecure", "registry.lan.test:5000,localhost:5001")...)
	c.must(0, "-C", tmp, "apply", "--auto-approve", "--pin-images", "off")
	for _, job := range []string{"fetch-lan", "fetch-local"} {
		if logs := c.must(0, "logs", "job/"+job).stdout; !strings.Contains(logs, `"lost":0`) {
			t.Errorf("the pod of %s has not reached the router by its name: %s", job, logs)
		}
	}

	pc.sh("ip netns add other") // its first use changes the mounts of /run/netns
	c.must(0, c.dev("down")...)
	if after := pc.sh("ip netns delete other; " + state); after != before {
		t.Errorf("before dev up:\n%s\nafter dev down:\n%s", before, after)
	}
	if left := pc.sh("ls -l /proc/[0-9]*/fd/1 2>/dev/null | grep -F " + c.dir + " || true"); left != "" {
		t.Errorf("processes are left:\n%s", left)
	}
}
