package clusters

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// TestReleaseOfThreeStacksDrill changes the labels, the ports and the name of a service while requests pass through all
// three stacks and their network policies. The first release succeeds, and the second fails in its last stack.
//
//tier:drill 30s
func TestReleaseOfThreeStacksDrill(t *testing.T) {
	c := startReal(t, "b3", "10.233.20.0/24", "10.216.0.0/16", "--services", "10.217.0.0/16", "--masters", "1", "--nodes", "3")
	c.image("1", "")
	c.must(0, "node", "cordon", "n3") // the clients are on another node than the servers
	dir, _ := filepath.Abs("testdata/tiers")
	apply := []string{"-C", dir, "apply", "--all", "--auto-approve", "--min-ready", "100%"}
	c.must(0, apply...)

	services := get[object.Service](c, "services")
	front := services[slices.IndexFunc(services, func(s object.Service) bool { return s.Name == "front" })]
	host, _, _ := strings.Cut(get[object.Node](c, "nodes")[0].Status.Address, ":")
	loads := c.startLoads(c.build("", "./examples/shop/web"), 25, map[string][]string{
		"service": {"http://" + front.Spec.Address + "/"},
		"ingress": {"-host", "shop.test", "http://" + host + "/"},
	})
	c.must(0, append(apply, "--var", "release=2")...)
	c.must(cli.ExitFailed, append(apply, "--var", "release=3", "--var", "broken=true")...)
	c.must(0, "-C", dir, "plan", "--all", "--detailed-exitcode", "--var", "release=2")
	if lost := c.endLoads(loads, 1000); len(lost) > 0 {
		t.Fatalf("%s\nwhat the nodes say:\n%s", strings.Join(lost, "\n"), c.grep("before all nodes have acknowledged", "cannot apply the network state"))
	}
}
