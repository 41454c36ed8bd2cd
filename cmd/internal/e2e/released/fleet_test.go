package released

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// TestReleasedFleet uses the files that came with format 3: a saved plan of several stacks, ciphertexts, a public key
// and an image file.
//
//tier:long
func TestReleasedFleet(t *testing.T) {
	eachRelease(t, 3, func(t *testing.T, c *storedCluster) {
		c.start("master/raft", false)
		c.node("n1")
		c.node("n2")
		all := func(variables string, args ...string) string {
			return c.berth(cli.ExitOK, append(args, "--all", c.path("fleet"), "--var-file", c.path(variables+".hclvars"), "--images", c.path("images.json"))...)
		}
		c.contains(all("first", "plan", "--detailed-exitcode"), "No changes")
		c.appGets("first")
		c.contains(c.berth(cli.ExitOK, "secret", "public-key"), string(c.read("cluster.pub")))

		c.contains(c.berth(cli.ExitOK, "show", c.path("fleet.plan")), "secret.api", "deployment.app", `"first" -> "second"`)
		c.berth(cli.ExitOK, "apply", c.path("fleet.plan"))
		c.appGets("second")
		c.contains(all("second", "plan", "--var", "edition=second", "--detailed-exitcode"), "No changes")

		all("third", "apply", "--auto-approve")
		c.appGets("third")

		c.check(os.WriteFile(c.path("fleet/app/pod.hcl"), []byte("pod \"new\" {\n  container \"c\" { image = \"shop/web:1\" }\n}\n"), 0o600))
		digest := regexp.MustCompile(`sha256:\w{12}`).Find(c.read("images.json"))
		c.contains(all("third", "plan"), "Images promoted: shop/web:1 @ "+string(digest))
	})
}

// appGets checks that the node of the deployment app receives a value of the secret api in plain text.
func (c *storedCluster) appGets(want string) {
	c.t.Helper()
	var got []string
	for _, content := range list[*object.Content](c, c.client("tester", string(object.RoleAdmin)), object.KindContent) {
		for _, node := range []string{"n1", "n2"} { // only the pod's node may read it
			if !strings.HasPrefix(content.Name, "secret.api.") {
				continue
			}
			if values, err := c.client(node, pki.RoleNode).Content(c.t.Context(), content.Namespace, content.Name); err == nil {
				got = append(got, values["token"])
			}
		}
	}
	if !slices.Contains(got, want) {
		c.t.Errorf("the nodes receive the tokens %q, want %q", got, want)
	}
}
