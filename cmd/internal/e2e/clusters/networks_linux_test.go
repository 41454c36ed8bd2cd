package clusters

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// payload is part of every answer of the web servers.
const payload = "Welcome to the shop"

// TestCloudSubnetDrill installs with the default flags in a subnet that checks addresses, inside a route to 10.0.0.0/8.
// Then it switches to WireGuard and back under load.
//
//tier:drill 40s
func TestCloudSubnetDrill(t *testing.T) {
	shareMachine(t)
	c := newModel(t, "wa", "cloud")
	c.install("10.204.0.11", "auto")
	c.awaitMode("vxlan")
	c.keepOutOfTunnel()
	if c.readable("r1", payload, c.awaitPaths) == 0 {
		t.Fatal("the capture does not see the payload of VXLAN")
	}
	stop := c.underLoad()
	c.setNetwork(`mode = "wireguard"`)
	c.awaitMode("wireguard")
	if n := c.readable("r1", payload, c.awaitPaths); n > 0 {
		t.Errorf("%d packets are readable with WireGuard", n)
	}
	if out := c.setNetwork(); !strings.Contains(out.stdout, "No changes") {
		t.Errorf("a block without a mode changes the network:\n%s", out.stdout)
	}
	c.setNetwork(`mode = "vxlan"`)
	c.awaitMode("vxlan")
	c.awaitPaths()
	stop()
}

// keepOutOfTunnel lets n4 send VXLAN packets for a pod to n2, and counts the interfaces that they pass there.
func (c *modelCluster) keepOutOfTunnel() {
	c.t.Helper()
	pod := c.servers()["n2"].Status.Address
	c.shell(`at n4 ip link add stray up type vxlan id 98 dstport 8472 remote 10.204.0.12; at n4 ip route add 10.78.0.0/16 dev stray
		at n4 ip neighbor add ` + pod + ` dev stray lladdr "$(at n2 ip -brief link show type vxlan | awk '{ print $3 }')"`)
	for _, access := range []string{"", "open", "closed"} {
		if access != "" {
			c.setNetwork(fmt.Sprintf("access = %q", access))
		}
		c.eventually("the tunnel is "+cmp.Or(access, "closed by default"), func() (string, bool) {
			seen := c.readable("n2", "from outside", func() { c.shell("at n4 bash -c 'echo from outside >/dev/udp/" + pod + "/9'") })
			return fmt.Sprint("a packet passes ", seen, " interfaces"), seen > 0 && (seen > 1) == (access == "open")
		})
	}
}

// underLoad sends requests from n3 to all servers. The returned function fails the test if one was lost.
func (c *modelCluster) underLoad() (stop func()) {
	loads := c.startLoads(c.web, 20, map[string][]string{"service": {serviceURL}})
	return func() {
		c.t.Helper()
		if lost := c.endLoads(loads, 200); len(lost) > 0 {
			c.t.Fatal(strings.Join(lost, "\n"))
		}
	}
}

// TestHomeRoutersDrill has a rented server with a firewall, and two nodes in different homes.
//
//tier:drill 30s
func TestHomeRoutersDrill(t *testing.T) {
	shareMachine(t)
	c := newModel(t, "wb", "homes; firewall n1; firewall n2")
	c.install("203.0.113.11", "auto")
	if n := c.readable("world", payload, c.awaitPaths); n > 0 {
		t.Errorf("%d packets are readable on the internet", n)
	}
	c.awaitMode("wireguard")
	c.useAllOfNodes()
	for _, url := range []string{"203.0.113.11", "[2001:db8:11::2]", "203.0.113.11:30080", "203.0.113.11:8000"} {
		c.awaitAnswer("client", "http://"+url+"/", true)
	}
}

// useAllOfNodes reads a log of n2, and moves a volume from there to n3.
func (c *modelCluster) useAllOfNodes() {
	c.t.Helper()
	if out := c.must(0, "logs", c.servers()["n2"].Name); !strings.Contains(out.stdout+out.stderr, "starting as") {
		c.t.Errorf("the log of a pod on n2 is: %s", out.stdout)
	}
	c.must(0, "node", "cordon", "n1")
	c.must(0, "node", "cordon", "n3")
	c.applyStack("db", `stateful_set "db" {
  pod {
    container "main" {
      image   = "shop/web:1"
      pull    = "never"
      command = ["/web", "web"]
      mount "data" { path = "/etc/shop" }
      readiness {
        period  = "500ms"
        timeout = "20s"
        tcp { port = 8080 }
      }
    }
    volume "data" { size = "10Mi" }
  }
}`)
	c.must(0, "node", "uncordon", "n3")
	file := filepath.Join(c.dir, "greeting.txt")
	c.write(file, "written on n2")
	c.must(0, "cp", file, "db-0:/etc/shop/greeting.txt")
	c.must(0, "volume", "move", "db-0-data", "--to", "n3", "--auto-approve")
	c.eventually("the pod serves its data from n3", func() (string, bool) {
		p, err := c.pod("db-0")
		if err != nil || p.Spec.Node != "n3" || p.Status.Address == "" {
			return fmt.Sprint(p.Status, err), false
		}
		out, _ := c.try("at n1 curl --noproxy '*' -sS -m 2 " + urlOf(p))
		return out, strings.Contains(out, "written on n2")
	})
}

// TestNetworkDrill covers the other topologies. Each works with the default flags, or Berth says what repairs it.
//
//tier:drill 8m
func TestNetworkDrill(t *testing.T) {
	for i, x := range []struct {
		name, topology, master, advertise, mode string
		then                                    func(*modelCluster)
	}{
		{"neighbor", "flat; firewall n1; firewall n2", "10.204.0.11", "auto", "vxlan", (*modelCluster).keepOutNeighbor},
		{"new address", "flat", "10.204.0.11", "auto", "vxlan", (*modelCluster).changeAddress},
		{"routes in a cloud", "cloud", "10.204.0.11", "auto", "vxlan", (*modelCluster).tryRoutes},
		{"VPN", "cloud 1280", "10.204.0.11", "auto", "vxlan", (*modelCluster).rotateOften},
		{"narrow path", "narrow", "203.0.113.11", "auto", "wireguard", (*modelCluster).useVXLAN},
		{"private interface", "private", "10.204.0.11", "auto", "vxlan", (*modelCluster).blockWireGuard},
		{"no UDP", "public", "203.0.113.11", "auto", "wireguard", (*modelCluster).blockUDP},
		{"small MTU", "public", "203.0.113.11", "auto", "wireguard", (*modelCluster).dropLargePackets},
		{"keys", "homes", "203.0.113.11", "auto", "wireguard", (*modelCluster).rotateAndRemove},
		{"IPv6", "ipv6; firewall n1; firewall n2", "2001:db8:11::2", "auto", "wireguard", (*modelCluster).useVXLAN},
		{"one-to-one NAT", "nat", "203.0.113.11", "203.0.113.1N", "wireguard", (*modelCluster).useVXLAN},
		{"one home", "home", "203.0.113.11", "auto", "wireguard", (*modelCluster).useAllOfNodes},
	} {
		t.Run(x.name, func(t *testing.T) {
			shareMachine(t)
			c := newModel(t, fmt.Sprint("w", i), x.topology)
			c.install(x.master, x.advertise)
			c.awaitPaths()
			c.awaitMode(x.mode)
			x.then(c)
		})
	}
}

// awaitAdvice waits until get nodes, the events and a plan contain a pattern, and returns the match.
func (c *modelCluster) awaitAdvice(pattern string) (advice string) {
	c.t.Helper()
	began := time.Now()
	for _, command := range [][]string{{"get", "nodes"}, {"events", "-A"}, {"-C", "testdata/networks", "plan"}} {
		c.eventually(fmt.Sprint(command, " says ", pattern), func() (string, bool) {
			out := c.run(command...)
			advice = regexp.MustCompile(pattern).FindString(strings.Join(strings.Fields(out.stdout+out.stderr), " "))
			return out.stdout + out.stderr, advice != ""
		})
	}
	c.t.Logf("after %s:\n%s", time.Since(began).Round(time.Second), c.must(0, "get", "nodes").stdout)
	return advice
}

func (c *modelCluster) tryRoutes() {
	before := containers(slices.Collect(maps.Values(c.servers())))
	c.setNetwork(`mode = "route"`)
	advice := c.awaitAdvice(`mode = "\w+"`)
	c.awaitAnswer("n1", urlOf(c.servers()["n2"]), false)
	c.setNetwork(advice)
	c.awaitPaths()
	c.awaitMode("vxlan")
	if after := containers(slices.Collect(maps.Values(c.servers()))); !maps.Equal(before, after) {
		c.t.Errorf("the failure has replaced containers: from %v to %v", before, after)
	}
}

func (c *modelCluster) blockUDP() {
	c.shell("at world iptables -A FORWARD -p udp -j DROP")
	c.shell("at world iptables -I FORWARD -j ACCEPT -p udp --dport " + strings.Fields(c.awaitAdvice(`Open UDP port \d+`))[3])
	c.awaitPaths()
	c.awaitMode("wireguard")
}

func (c *modelCluster) dropLargePackets() {
	c.shell("at world iptables -A FORWARD -p udp -m length --length 1401:65535 -j DROP")
	c.setNetwork(c.awaitAdvice(`mtu = \d+`))
	c.awaitPaths()
	c.awaitMode("wireguard")
}

// blockWireGuard switches to WireGuard while its port is closed, which must not interrupt anything.
func (c *modelCluster) blockWireGuard() {
	stop := c.underLoad()
	c.shell("at r1 iptables -A FORWARD -p udp ! --dport 8472 -j DROP")
	c.setNetwork(`mode = "wireguard"`)
	c.awaitAdvice("is still unencrypted")
	c.shell("at r1 iptables -F FORWARD")
	c.awaitMode("wireguard")
	c.awaitNoDevice("berthx-")
	stop()
}

// awaitNoDevice waits until no node has the tunnel of the previous mode.
func (c *modelCluster) awaitNoDevice(prefix string) {
	c.t.Helper()
	c.eventually("no node has "+prefix, func() (string, bool) {
		out := c.shell("for n in n1 n2 n3; do at $n ip -brief link; done")
		return out, !strings.Contains(out, prefix)
	})
}

func (c *modelCluster) useVXLAN() {
	c.useAllOfNodes()
	stop := c.underLoad()
	if out := c.setNetwork(`mode = "vxlan"`); !strings.Contains(out.stdout+out.stderr, "not encrypted") {
		c.t.Errorf("the plan does not warn of clear text between public addresses:\n%s", out.stdout)
	}
	c.awaitMode("vxlan")
	c.awaitNoDevice("berthw-")
	c.awaitPaths()
	stop()
	if lines := c.grep("cannot apply the network state", "tool=firewall"); lines != "" {
		c.t.Error(lines)
	}
}

// keepOutNeighbor routes the cluster's ranges from a machine on the same switch through n2, in each mode.
func (c *modelCluster) keepOutNeighbor() {
	c.shell("at n4 ip route add 10.78.0.0/15 via 10.204.0.12")
	pod := urlOf(c.servers()["n2"])
	stop := c.underLoad()
	for _, mode := range []string{"vxlan", "route", "wireguard"} {
		for _, open := range []string{`access = "open"`, `allow_from = ["10.204.0.14"]`} {
			for _, access := range []string{open, `access = "closed"`} {
				c.setNetwork(fmt.Sprintf("mode = %q", mode), access)
				c.awaitMode(mode)
				c.awaitAnswer("n4", pod, access == open)
				c.awaitAnswer("n4", serviceURL, access == open)
			}
		}
		for _, port := range []string{"80", "8000", "30080"} {
			c.awaitAnswer("n4", "http://10.204.0.12:"+port+"/", true)
		}
	}
	stop()
}

func (c *modelCluster) changeAddress() {
	c.shell("at n3 ip -4 address flush dev eth0; at n3 ip address add 10.204.0.33/24 dev eth0")
	c.eventually("the agent notices it", func() (string, bool) { return "", c.grep("has changed from 10.204.0.13 to 10.204.0.33") != "" })
	if c.agents["n3"].cmd.Wait() == nil {
		c.t.Error("the agent has ended without an error, so a supervisor might not restart it")
	}
	c.agents["n3"].start(c.berth)
	c.awaitPaths()
}

// rotateAndRemove rotates the keys, kills an agent, deletes a device, and removes a node that keeps running.
func (c *modelCluster) rotateAndRemove() {
	old := map[string]bool{}
	for _, n := range get[object.Node](c.realCluster, "nodes") {
		old[n.Status.Network.PublicKey] = true
	}
	stop := c.underLoad()
	c.setNetwork("key_generation = 1")
	c.awaitNetwork("all keys are new", func(n object.NodeNetwork) bool { return !old[n.PublicKey] })
	c.awaitPaths()
	for _, s := range c.agents {
		_, _ = s.cmd.Process.Kill(), s.cmd.Wait() // the error is the signal
		s.start(c.berth)
		c.awaitAgents()
	}
	c.awaitPaths()
	stop()

	target := c.servers()["n2"].Status.Address
	agent := c.agents["n1"].cmd.Process.Pid
	if n := c.readable("world", payload, func() {
		c.shell(fmt.Sprintf(`kill -STOP %d; trap 'kill -CONT %[1]d' EXIT
			at n1 ip link delete "$(at n1 ip -brief link | grep -o 'berthw-[0-9a-f]*')"
			at n1 bash -c 'echo %s >/dev/udp/%s/9 || true'`, agent, payload, target))
		c.awaitPaths()
	}); n > 0 {
		c.t.Errorf("%d packets have left in clear text while the device was gone", n)
	}

	pod := urlOf(c.servers()["n1"])
	c.awaitAnswer("n3", pod, true)
	c.must(0, "node", "remove", "n3", "--force")
	c.awaitAnswer("n3", pod, false)
	c.awaitAnswer("n2", pod, true)
}

// rotateOften changes the keys under load. The clients give up before WireGuard would repeat a handshake by itself.
func (c *modelCluster) rotateOften() {
	stop, old := c.underLoad(), map[string]bool{"": true}
	for generation := range 15 {
		c.setNetwork(`mode = "wireguard"`, fmt.Sprint("key_generation = ", generation))
		began := time.Now()
		c.awaitNetwork("all keys are new", func(n object.NodeNetwork) bool { return !old[n.PublicKey] && !n.Switching })
		c.awaitPaths()
		c.t.Logf("all paths carried a request within %s", time.Since(began).Round(100*time.Millisecond))
		for _, n := range get[object.Node](c.realCluster, "nodes") {
			old[n.Status.Network.PublicKey] = true
		}
	}
	stop()
}
