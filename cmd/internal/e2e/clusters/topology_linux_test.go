package clusters

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// modelCluster is a cluster in a topology of ../lab/topologies.sh. Its master and its command line are on
// n1, and each of its three nodes runs a web server.
type modelCluster struct {
	*realCluster
	berth, web string // the programs
	master     string // its address
	agents     map[string]*service
}

// serviceURL leads to all three web servers.
const serviceURL = "http://10.79.0.80/"

// newModel builds a topology.
func newModel(t *testing.T, name, topology string) *modelCluster {
	t.Helper()
	needContainers(t)
	e2e.DependOn(t, e2e.Root+"/examples", "testdata/networks")
	tmp := t.TempDir()
	c := &modelCluster{realCluster: &realCluster{t: t, name: name, bin: filepath.Join(tmp, "berth"), dir: filepath.Join(tmp, "d"), tree: e2e.Root},
		berth: berthOf(t, e2e.Root), agents: map[string]*service{}}
	c.env = append(os.Environ(), "BERTH_CONFIG="+filepath.Join(tmp, "config"), "HOME="+tmp, "NO_COLOR=1", "BERTH_CLUSTER=", "BERTH_ADDR=", "BERTH_PIN_IMAGES=cluster")
	c.write(c.bin, fmt.Sprintf("#!/bin/sh\nexec nsenter --net=/run/netns/%s-n1 %q \"$@\"\n", name, c.berth))
	t.Cleanup(func() { c.shell("down") })
	c.shell("up; " + topology)
	return c
}

func (c *modelCluster) write(file, text string) {
	c.t.Helper()
	syscall.ForkLock.RLock() // a child that inherits the open file would keep it from being executed
	defer syscall.ForkLock.RUnlock()
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o700)); err != nil {
		c.t.Fatal(err)
	}
}

// try runs commands with the functions of topologies.sh.
func (c *modelCluster) try(script string) (string, bool) {
	out, err := lab.NetworkCommand(c.name, script).CombinedOutput()
	return string(out), err == nil
}

// shell is try for commands that must succeed.
func (c *modelCluster) shell(script string) string {
	c.t.Helper()
	out, ok := c.try(script)
	if !ok {
		c.t.Fatalf("%s failed:\n%s\n%s", script, out, c.logs())
	}
	return out
}

// daemon runs berth on a machine until the test ends.
func (c *modelCluster) daemon(host string, args ...string) *service {
	s := &service{c: c.realCluster, host: host, args: args}
	s.start(c.berth)
	c.t.Cleanup(func() {
		_ = s.cmd.Process.Signal(syscall.SIGTERM) // Wait reports a process that has ended early
		if err := s.cmd.Wait(); err != nil {
			c.t.Errorf("the %s on %s: %v\n%s", args[0], host, err, c.logs())
		}
	})
	return s
}

// install creates the cluster at an address of n1, and starts the web servers. advertise is that flag of the nodes,
// in which N stands for a node's number.
func (c *modelCluster) install(address, advertise string, founding ...string) {
	c.t.Helper()
	nodes, data := []string{"n1", "n2", "n3"}, filepath.Join(c.dir, "m")
	for _, n := range nodes {
		c.write(filepath.Join(c.dir, "logs", n+".log"), "")
	}
	c.master = net.JoinHostPort(address, "7400")
	c.daemon("n1", append([]string{"master", "run", "--bootstrap", "--name", "m", "--data", data, "--advertise", address}, founding...)...)
	c.eventually("the master answers", func() (string, bool) {
		out := c.run("login", "--local", "--data", data)
		return out.stderr, out.code == 0
	})
	token := strings.TrimSpace(c.must(0, "token", "create", "--role", "node", "--uses", "3", "--label", "berth/ingress=true", "--jq", ".token").stdout)
	for _, n := range nodes {
		state, err := os.MkdirTemp("", "state") // the path of a socket is limited
		if err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(func() { os.RemoveAll(state) })
		c.agents[n] = c.daemon(n, "node", "run", "--name", n, "--data", filepath.Join(c.dir, n), "--state", state, "--join", c.master, "--join-token", token,
			"--advertise", strings.ReplaceAll(advertise, "N", n[1:]), "--resolv-conf", "/dev/null")
	}
	c.nodesReady()
	c.awaitAgents()
	c.web = c.image("1", "")
	c.must(0, "-C", "testdata/networks", "apply", "--auto-approve")
}

// awaitAgents waits until the master reaches all agents.
func (c *modelCluster) awaitAgents() {
	c.t.Helper()
	c.eventually("all agents answer", func() (string, bool) {
		out := c.run("image", "list")
		return out.stderr, out.code == 0 && out.stderr == ""
	})
}

// applyStack applies some blocks.
func (c *modelCluster) applyStack(name, blocks string) output {
	c.t.Helper()
	dir := filepath.Join(c.dir, "stacks", name)
	c.write(filepath.Join(dir, "main.hcl"), fmt.Sprintf("berth { stack = %q }\n%s\n", name, blocks))
	return c.must(0, "-C", dir, "apply", "--auto-approve")
}

// setNetwork applies the attributes of the network block.
func (c *modelCluster) setNetwork(attributes ...string) output {
	c.t.Helper()
	return c.applyStack("network", "network \"cluster\" {\n"+strings.Join(attributes, "\n")+"\n}")
}

// awaitNetwork waits until a condition holds for the reports of all nodes.
func (c *modelCluster) awaitNetwork(what string, holds func(object.NodeNetwork) bool) {
	c.t.Helper()
	c.eventually(what, func() (string, bool) {
		for _, n := range get[object.Node](c.realCluster, "nodes") {
			if !holds(n.Status.Network) {
				return fmt.Sprintf("%s: %+v", n.Name, n.Status.Network), false
			}
		}
		return "", true
	})
}

// awaitMode waits until all nodes use a mode, and report no problem.
func (c *modelCluster) awaitMode(mode string) {
	c.t.Helper()
	c.awaitNetwork("all nodes use "+mode, func(n object.NodeNetwork) bool { return n.Mode == mode && !n.Switching && n.Probed && n.Problem == "" })
}

// servers returns the web servers by their nodes.
func (c *modelCluster) servers() map[string]object.Pod {
	out := map[string]object.Pod{}
	for _, p := range get[object.Pod](c.realCluster, "pods", "-l", "app=web") {
		out[p.Spec.Node] = p
	}
	return out
}

func urlOf(p object.Pod) string { return "http://" + p.Status.Address + ":8080/" }

// awaitPaths waits until each server has sent a request of several packets to each other one, through berth exec.
func (c *modelCluster) awaitPaths() {
	c.t.Helper()
	servers := c.servers()
	for _, path := range [][2]string{{"n1", "n2"}, {"n1", "n3"}, {"n2", "n1"}, {"n3", "n1"}, {"n2", "n3"}, {"n3", "n2"}} {
		from, to := servers[path[0]], servers[path[1]]
		c.eventually(fmt.Sprint("a request takes the path ", path), func() (string, bool) {
			out := c.run("exec", from.Name, "--", "/web", "load", "-requests", "1", urlOf(to)+"?"+padding)
			return strings.ReplaceAll(out.stdout+out.stderr, padding, ""), out.code == 0 && strings.Contains(out.stdout, to.Name)
		})
	}
}

var padding = strings.Repeat("x", 20000)

// awaitAnswer waits until a machine gets an answer from a URL or, without want, until it gets none.
func (c *modelCluster) awaitAnswer(host, url string, want bool) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("%s reaches %.40s: %v", host, url, want), func() (string, bool) {
		out, ok := c.try(fmt.Sprintf("at %s curl --noproxy '*' -gfsS -m 2 '%s'", host, url))
		return out, ok == want
	})
}

// readable returns how many packets at a router contain a text while a function runs.
func (c *modelCluster) readable(router, text string, during func()) (packets int) {
	c.t.Helper()
	opened, fd := make(chan error), 0
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		ns, err := netns.GetFromName(c.name + "-" + router)
		if err == nil {
			err = errors.Join(netns.Set(ns), ns.Close())
		}
		if err == nil {
			all := binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL})
			fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(all))
		}
		opened <- err
	}()
	if err := <-opened; err != nil {
		c.t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 256<<20); err != nil {
		c.t.Fatal(err)
	}
	during()
	for b := make([]byte, 1<<16); ; {
		n, err := unix.Read(fd, b)
		if err != nil {
			return packets
		}
		if bytes.Contains(b[:n], []byte(text)) {
			packets++
		}
	}
}
