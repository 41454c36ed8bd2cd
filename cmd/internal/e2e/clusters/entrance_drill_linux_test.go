package clusters

import (
	"crypto/tls"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

const acmeStack = `
ingress "site" {
  host = "site.test"
  tls {
    redirect = false
    acme { directory = %q }
  }
  path "/" {
    redirect { to = "/elsewhere" }
  }
}
`

// TestEntranceDrill carries one certificate from the release through an upgrade and a downgrade, and then stops an
// agent for good.
//
//tier:drill 2m50s
func TestEntranceDrill(t *testing.T) {
	next := berthOf(t, e2e.Root)
	c := startRealOf(t, releasedSource(t, e2e.Releases[2]), "end", "10.233.62.0/24", "10.132.0.0/16", "--services", "10.133.0.0/16", "--masters", "1", "--nodes", "2")
	ca := startPebble(t, "10.233.62.1", 90*24*time.Hour)
	dir := filepath.Join(t.TempDir(), "site")
	ca.configureAgents(t)
	labelN2 := func(ingress bool) {
		writeFile(t, filepath.Join(dir, "node.hcl"), fmt.Sprintf(`node "n2" { labels = { "berth/ingress" = "%t" } }`, ingress))
		c.must(0, "-C", dir, "apply", "-auto-approve")
	}
	labelN2(false)
	nodes := c.keepingPods(c.bin)
	n1, n2 := nodes[0], nodes[1]
	ca.targets.Store(&[]string{n1.address})
	ca.permits <- struct{}{}
	writeFile(t, filepath.Join(dir, "main.hcl"), fmt.Sprintf(acmeStack, ca.directory))
	c.must(0, "-C", dir, "apply", "-auto-approve")
	var serial string
	c.eventually("the release has a certificate", func() (string, bool) { serial = serialAt(n1.address + ":443"); return "", serial != "" })
	serves := func(n ingressNode, when string) {
		t.Helper()
		c.eventually(n.host+" serves the certificate "+when, func() (string, bool) { got := serialAt(n.address + ":443"); return got, got == serial })
	}

	for _, n := range nodes {
		n.stop()
		n.start(next)
	}
	serves(n1, "with the released master")
	ca.permits <- struct{}{}
	writeFile(t, filepath.Join(dir, "more.hcl"), strings.ReplaceAll(fmt.Sprintf(acmeStack, ca.directory), "site", "more"))
	c.must(0, "-C", dir, "apply", "-auto-approve")
	c.eventually("n1 gets another certificate without the master's help", func() (string, bool) {
		conn, err := tls.Dial("tcp", n1.address+":443", &tls.Config{ServerName: "more.test", InsecureSkipVerify: true})
		return fmt.Sprint(err), err == nil && conn.Close() == nil && serialOf(conn.ConnectionState()) != ""
	})
	master := c.service("m1")
	c.must(0, c.dev("stop", "m1")...)
	master.start(next)
	today := *c
	today.bin = next
	c.eventually("the master has both certificates", func() (string, bool) {
		out := today.run("describe", "ingress/site", "ingress/more").stdout
		return out, strings.Count(out, "serial ") == 2
	})
	labelN2(true)
	serves(n2, "from the master")
	t.Log(today.must(0, "get", "ingresses,acme_certificates").stdout)

	n1.stop()
	serves(n1, "without an agent")
	n2.stop()
	began := time.Now()
	n2.start(c.bin)
	n2.awaitNoStandIn()
	serves(n2, "after its downgrade")
	t.Logf("the released agent served %s after its start", time.Since(began))
	if c.grep("an agent of an older release has started") == "" {
		t.Error("the stand-in did not make way for the released agent")
	}
	n1.awaitNoStandIn()
	n1.requireClosed()
	if n := ca.orders.Load(); n != 2 {
		t.Errorf("%d orders for two hosts", n)
	}
}
