package clusters

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/network"
)

// checkWireGuard connects the kernel's WireGuard with wireguard-go. A second node in a network namespace finds the
// device of that program, as after a restart of its agent.
func (c machineCluster) checkWireGuard() {
	const inside, data = "nsenter --net=/run/netns/other ", "/var/lib/other"
	c.apply("network", `network "cluster" { mode = "wireguard" }`)
	c.start("server", "mkdir /www; seq 20000 >/www/index.html; httpd -f -h /www", "")
	c.awaitReady("server")
	server, err := c.pod("server")
	if err != nil {
		c.t.Fatal(err)
	}
	c.shell(`set -e; ip netns add other; ip link add other up type veth peer name eth0 netns other; ip address add 10.233.21.1/24 dev other
		ip -n other link set lo up; ip -n other link set eth0 up; ip -n other address add 10.233.21.2/24 dev eth0; ip -n other route add default via 10.233.21.1`)
	device := "berthw-" + network.Tag(data+"/network")
	c.shell("systemd-run " + inside + "berth node wireguard " + device)
	c.eventually("wireguard-go runs", func() (string, bool) {
		_, err := os.Stat("/run/wireguard/" + device + ".sock")
		return fmt.Sprint(err), err == nil
	})
	c.shell("systemd-run --unit other -p KillMode=mixed " + inside + "berth node run --name other --advertise auto --data " + data + " --join " + machineAddress +
		" --join-token $(berth token create --role node --jq .token)")
	defer c.shell("systemctl stop other; berth node remove other --force; ip netns delete other")

	keys := map[string]bool{}
	for generation := range 2 {
		c.apply("network", fmt.Sprintf(`network "cluster" { key_generation = %d }`, generation))
		var nodes []object.Node
		c.eventually("both nodes have a new key, and one uses the fallback", func() (string, bool) {
			nodes = get[object.Node](c.realCluster, "nodes")
			return fmt.Sprint(nodes), len(nodes) == 2 && !slices.ContainsFunc(nodes, func(n object.Node) bool {
				x := n.Status.Network
				return x.PublicKey == "" || keys[x.PublicKey] || !x.Probed || x.Problem != "" || x.Userspace != (n.Name == "other")
			})
		})
		for _, n := range nodes {
			keys[n.Status.Network.PublicKey] = true
		}
		c.eventually("a large answer passes", func() (string, bool) {
			last := c.shell(inside + "curl -sS -m 20 http://" + server.Status.Address + " | tail -n 1")
			return last, last == "20000"
		})
	}
	kernel, route := c.shell("ip -brief link show type wireguard"), c.shell(inside+"ip route get "+server.Status.Address)
	if !strings.HasPrefix(kernel, "berthw-") || !strings.Contains(route, device) {
		c.t.Errorf("the kernel's devices are %q, and the other node's route is %q", kernel, route)
	}
}
