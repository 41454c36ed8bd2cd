package clusters

import (
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// closeUpgradedNetwork checks that an upgrade has left the network as it was, closes it, and rolls that back. In
// between, the released client must not open it by applying a block without the new attributes.
func (c *realCluster) closeUpgradedNetwork(next string, format int) {
	today, dir := *c, c.t.TempDir()
	today.bin = next
	apply := func(with *realCluster, attributes string) output {
		writeFile(c.t, filepath.Join(dir, "main.hcl"), "berth { stack = \"network\" }\nnetwork \"cluster\" {\n"+attributes+"\n}\n")
		return with.must(0, "-C", dir, "apply", "--auto-approve")
	}
	expect := func(mode, access string) {
		c.t.Helper()
		if n := get[object.Network](&today, "networks")[0].Spec; n.Mode != mode || n.Access != access {
			c.t.Fatalf("the network has mode %q and access %q, want %q and %q", n.Mode, n.Access, mode, access)
		}
	}
	out := apply(&today, "")
	if format >= 4 { // its development clusters set access, so there is nothing to warn of
		expect("auto", "open")
	} else {
		expect("auto", "")
		if !strings.Contains(out.stdout+out.stderr, "The pod network is open") {
			c.t.Errorf("a plan does not say that the network is open:\n%s", out.stdout)
		}
	}
	apply(&today, "mode = \"vxlan\"\naccess = \"closed\"")
	if format >= 3 { // earlier clients compare the configuration with the state themselves
		apply(c, `trusted_proxies = ["192.0.2.1"]`)
	}
	expect("vxlan", "closed")
	today.must(0, "-C", dir, "rollback", "1", "--auto-approve")
	expect("auto", "open")
}
