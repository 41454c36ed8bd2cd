package released

import (
	"os"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// TestReleasedEnvironment plans the release file of a stored environment, and then replaces its only stack.
func TestReleasedEnvironment(t *testing.T) {
	eachRelease(t, 4, func(_ *testing.T, c *storedCluster) {
		c.start("master/raft", false)
		plan := []string{"-C", c.path("edge"), "plan", "--all", "--environment", "edge", "--detailed-exitcode"}
		c.contains(c.berth(cli.ExitOK, append(plan, "--release", c.path("release.json"))...), "No changes")

		other := "berth { stack = \"other\" }\nconfig_map \"other\" {}\n"
		c.check(os.WriteFile(c.path("edge/site/main.hcl"), []byte(other), 0o600))
		c.contains(c.berth(cli.ExitChanges, append(plan, "--from-environment", "edge")...), "ingress.site", "2 to destroy")
	})
}

// TestReleasedACMECertificate checks that an ingress node without a certificate gets the stored one and its key.
func TestReleasedACMECertificate(t *testing.T) {
	eachRelease(t, 4, func(t *testing.T, c *storedCluster) {
		c.start("master/raft", false)
		request := object.ACMERequest{Host: "site.test", Account: object.ACME{Directory: "https://10.237.0.1:14000/dir"}}
		answer, err := c.client("n1", pki.RoleNode).ShareCertificate(t.Context(), request)
		c.check(err)
		const file = "node/ingress/acme/certificates/10.237.0.1-14000-dir/site.test/site.test"
		want := object.KeyPair{Chain: string(c.read(file + ".crt")), Key: string(c.read(file + ".key"))}
		if answer.Current != want {
			t.Errorf("the master answers with %+v, want the stored node's %+v", answer.Current, want)
		}
	})
}
