package clusters

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// TestSmallCluster is the real cluster of make test. It plans, applies, rolls out and reverts, and after each step a
// client asks the ingress which version runs.
//
//tier:basic
func TestSmallCluster(t *testing.T) {
	c := startReal(t, "bsm", "10.233.81.0/24", "10.182.0.0/16", "--services", "10.183.0.0/16", "--masters", "1", "--nodes", "2")
	for _, n := range get[object.Node](c, "nodes") {
		t.Log("ran with containerd", n.Status.Attributes["containerd"]) // make test-containerd checks this line
	}
	c.image("1", "")
	c.image("2", "")
	c.image("3", "-X main.broken=yes")
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "main.hcl"), lossless)
	for _, step := range []struct {
		release, serves string
		code            int
	}{{"1", "1", cli.ExitOK}, {"2", "2", cli.ExitOK}, {"3", "2", cli.ExitFailed}} {
		saved := filepath.Join(t.TempDir(), "saved.plan")
		c.must(cli.ExitChanges, "-C", dir, "plan", "--detailed-exitcode", "--var", "replicas=2", "--var", "release="+step.release, "--out", saved)
		c.must(step.code, "apply", saved)
		c.awaitVersion("shop.test", step.serves)
		c.must(cli.ExitOK, "-C", dir, "plan", "--detailed-exitcode", "--var", "replicas=2", "--var", "release="+step.serves)
	}
}

// awaitVersion waits until the ingress of each node answers several requests in a row with one version of the shop.
func (c *realCluster) awaitVersion(host, want string) {
	c.t.Helper()
	for _, n := range get[object.Node](c, "nodes") {
		address, _, _ := strings.Cut(n.Status.Address, ":")
		c.eventually(fmt.Sprintf("%s serves version %s at %s", host, want, n.Name), func() (string, bool) {
			for range 10 {
				if got, err := versionAt(address, host); got != want {
					return fmt.Sprintf("version %q, error %v", got, err), false
				}
			}
			return "", true
		})
	}
}

func versionAt(address, host string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, "http://"+address+"/", nil)
	if err != nil {
		return "", err
	}
	request.Host = host
	answer, err := (&http.Client{Timeout: e2e.Patience, Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	var page struct{ Version string }
	err = json.NewDecoder(answer.Body).Decode(&page)
	return page.Version, err
}
