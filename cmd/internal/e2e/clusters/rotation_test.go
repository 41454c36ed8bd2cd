//go:build linux

package clusters

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// rotated has a pod with an identity and a secret.
const rotated = `
secret "db" { data = { password = "correct horse" } }

deployment "reader" {
  pod {
    identity = true
    container "web" {
      image   = "shop/web:1"
      command = ["/web", "web"]
      env     = { PASSWORD = secret.db.data.password }
    }
  }
}
`

// TestRotationDrill rotates the CA and the encryption key while requests pass through a service and
// clients write. One node is offline, and returns first before and then after the retirement of a CA.
//
//tier:drill 2m
func TestRotationDrill(t *testing.T) {
	c := startReal(t, "by", "10.233.16.0/24", "10.224.0.0/16", "--services", "10.225.0.0/16", "--masters", "3", "--nodes", "3")
	program, tmp := c.image("1", ""), filepath.Dir(c.dir)
	c.must(0, "node", "drain", "n3")
	web, ledger := filepath.Join(tmp, "web-stack"), filepath.Join(tmp, "ledger")
	writeFile(t, filepath.Join(web, "main.hcl"), lossless+rotated)
	writeFile(t, filepath.Join(ledger, "main.hcl"), `
variable "n" { sensitive = true }

secret "count" { data = { n = var.n } }

config_map "ledger" { data = { n = nonsensitive(var.n) } }
`)
	c.must(0, "-C", web, "apply", "-auto-approve")
	before := containers(get[object.Pod](c, "pods"))
	awaitNode := func(want object.NodeCondition) {
		t.Helper()
		c.eventually("n3 is "+string(want), func() (string, bool) {
			got := get[object.Node](c, "nodes")[2].Status.Condition
			return string(got), got == want
		})
	}
	expect := func(out output, text string) {
		t.Helper()
		if !strings.Contains(out.stdout+out.stderr, text) {
			t.Fatalf("%q is missing in:\n%s%s", text, out.stdout, out.stderr)
		}
	}
	c.must(0, c.dev("stop", "n3", "--kill")...)
	awaitNode(object.NodeLost)
	stop := c.underLoad(program, ledger)
	first := c.podCredentials()

	c.must(0, "keyring", "rotate", "--auto-approve")
	expect(c.must(1, "cert", "rotate-ca", "--auto-approve", "--timeout", "1s"), "node n3 has been offline")
	if status := first.ask(); status != http.StatusOK {
		t.Errorf("before the retirement, the pod's first certificate gets the status %d", status)
	}
	c.must(0, c.dev("start", "n3")...)
	awaitNode(object.NodeReady)
	c.must(0, "cert", "rotate-ca", "--auto-approve")
	second := c.podCredentials()
	if first.roots = second.roots; first.ask() != http.StatusUnauthorized || second.ask() != http.StatusOK {
		t.Errorf("the pod's old certificate gets the status %d, and its new one %d", first.ask(), second.ask())
	}
	c.eventually("the pod trusts only the new CA", func() (string, bool) {
		roots := c.podCredentials().roots
		return string(roots), bytes.Count(roots, []byte("BEGIN CERTIFICATE")) == 1
	})

	c.must(0, c.dev("stop", "n3", "--kill")...)
	awaitNode(object.NodeLost)
	c.must(0, "cert", "rotate-ca", "--auto-approve", "--force")
	c.must(0, "keyring", "rotate", "--auto-approve")
	if status := c.podCredentials().ask(); status != http.StatusOK {
		t.Errorf("after the second rotation, the pod's certificate gets the status %d", status)
	}
	c.must(0, "logs", "deployment/reader") // the masters connect to the node
	stop()
	if after := containers(get[object.Pod](c, "pods")); !maps.Equal(before, after) {
		t.Errorf("the rotations changed containers:\nbefore %v\nafter  %v", before, after)
	}
	c.must(0, "-C", web, "plan", "-detailed-exitcode")

	c.run(c.dev("start", "n3")...) // whether it fails depends on how soon the agent is refused
	c.eventually("the node reports the remedy", func() (string, bool) {
		lines := c.grep("join it again with a new token")
		return lines, strings.Contains(lines, "n3.log")
	})
	c.must(0, c.dev("up", "--masters", "3", "--nodes", "3")...)
	awaitNode(object.NodeReady)
}

// podFiles are the credentials that a pod had at one time.
type podFiles struct {
	pair   tls.Certificate
	roots  []byte
	master string
}

// podCredentials copies the credentials from the pod of the deployment reader.
func (c *realCluster) podCredentials() podFiles {
	c.t.Helper()
	dir := filepath.Join(c.t.TempDir(), "files")
	for _, p := range get[object.Pod](c, "pods") {
		if strings.HasPrefix(p.Name, "reader-") {
			c.must(0, "cp", p.Name+":/run/berth", dir)
		}
	}
	config, configErr := client.ReadFile(filepath.Join(dir, "config"))
	pair, pairErr := tls.LoadX509KeyPair(filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"))
	roots, rootsErr := os.ReadFile(filepath.Join(dir, "ca.crt"))
	if err := errors.Join(configErr, pairErr, rootsErr); err != nil {
		c.t.Fatal(err)
	}
	return podFiles{pair: pair, roots: roots, master: config.Clusters["berth"].Addresses[0]}
}

// ask sends a request as a program would that knows nothing of Berth. It returns the status, or 0 if the
// connection fails.
func (f podFiles) ask() int {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(f.roots)
	web := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{Certificates: []tls.Certificate{f.pair}, RootCAs: roots, ServerName: object.MastersHost}}}
	r, err := web.Get("https://" + f.master + "/v1/rights")
	if err != nil {
		return 0
	}
	defer r.Body.Close()
	return r.StatusCode
}
