package clusters

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// certificateDrill has a real cluster, a CA, and a client that verifies certificates.
type certificateDrill struct {
	*realCluster
	config string
	ca     *pebble
	roots  *x509.CertPool
	nodes  []ingressNode
	secret string // the block of a secret with a certificate for site.test
}

func startCertificateDrill(t *testing.T, nodes string) *certificateDrill {
	c := startReal(t, "crt", "10.233.87.0/24", "10.186.0.0/16", "--services", "10.187.0.0/16", "--masters", "1", "--nodes", nodes)
	d := &certificateDrill{realCluster: c, config: filepath.Join(t.TempDir(), "site"), ca: startPebble(t, "10.233.87.1", 90*24*time.Hour), roots: x509.NewCertPool()}
	close(d.ca.permits)
	d.ca.configureAgents(t)
	d.nodes = c.keepingPods(c.bin)
	pair := selfSigned(t, "site.test", time.Hour)
	d.roots.AppendCertsFromPEM(append([]byte(pair.Chain), d.ca.issuer...))
	d.secret = fmt.Sprintf("secret \"tls\" { data = { certificate = %q, key = %q } }\n", pair.Chain, pair.Key)
	return d
}

func siteBlock(name, host, tls string) string {
	if tls != "" {
		tls = "tls {\n" + tls + "\n}"
	}
	return fmt.Sprintf("ingress %q {\nhost = %q\n%s\npath \"/\" {\nresponse { status = 200 }\n}\n}\n", name, host, tls)
}

func acmeBlock(directory string) string { return fmt.Sprintf("acme { directory = %q }", directory) }

// deploy applies blocks as a stack, and returns the output.
func (d *certificateDrill) deploy(code int, stack string, blocks ...string) string {
	d.t.Helper()
	dir := filepath.Join(d.config, stack)
	writeFile(d.t, filepath.Join(dir, "main.hcl"), strings.Join(blocks, ""))
	r := d.must(code, "-C", dir, "apply", "-auto-approve")
	return r.stdout + r.stderr
}

// awaitKnownCertificate waits until the leader has seen a certificate. Until then, about 0.1 s after its first apply, a site
// counts as new, and a change need not keep it working.
func (d *certificateDrill) awaitKnownCertificate() {
	d.t.Helper()
	d.eventually("an ingress has the status of its certificate", func() (string, bool) {
		ingresses := get[object.Ingress](d.realCluster, "ingresses")
		return "", slices.ContainsFunc(ingresses, func(in object.Ingress) bool { return in.Status.Certificate.Serial != "" })
	})
}

// visit requests a URL on a new connection and follows redirects. It returns the server's public key, or "" without TLS.
func (d *certificateDrill) visit(n ingressNode, url string) (key string, _ error) {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		_, port, _ := net.SplitHostPort(address)
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(n.address, port))
	}
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: d.roots}}}
	r, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", url, r.Status)
	}
	if r.TLS != nil {
		key = string(r.TLS.PeerCertificates[0].RawSubjectPublicKeyInfo)
	}
	return key, nil
}

// awaitKey waits until a URL is served with another key than old.
func (d *certificateDrill) awaitKey(n ingressNode, url, old string) (key string) {
	d.t.Helper()
	d.eventually(n.host+" serves "+url+" with a new key", func() (_ string, ok bool) {
		var err error
		key, err = d.visit(n, url)
		return fmt.Sprint(err), err == nil && key != old
	})
	return key
}

// keepVisiting waits until URLs work, and then fails the test for a failed request until stop is called.
func (d *certificateDrill) keepVisiting(n ingressNode, urls ...string) (stop func()) {
	ctx, cancel := context.WithCancel(d.t.Context())
	var visitors sync.WaitGroup
	stop = func() {
		cancel()
		visitors.Wait()
	}
	d.t.Cleanup(stop)
	for _, url := range urls {
		d.eventually(n.host+" serves "+url, func() (string, bool) { _, err := d.visit(n, url); return fmt.Sprint(err), err == nil })
		visitors.Go(func() {
			count := 0
			for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
				if _, err := d.visit(n, url); err != nil {
					d.t.Errorf("%s: %v", n.host, err)
					return
				}
				count++
			}
			d.t.Logf("%s answered all %d requests for %s", n.host, count, url)
		})
	}
	return stop
}

func (d *certificateDrill) requireText(out string, texts ...string) {
	d.t.Helper()
	for _, text := range texts {
		if !strings.Contains(out, text) {
			d.t.Errorf("%q is missing in:\n%s", text, out)
		}
	}
}

func (d *certificateDrill) awaitNoKeys(n ingressNode) {
	d.t.Helper()
	d.eventually(n.host+" has deleted its keys", func() (string, bool) { return fmt.Sprint(d.keys(n)), len(d.keys(n)) == 0 })
}

func (d *certificateDrill) keys(n ingressNode) []string {
	files, _ := filepath.Glob(filepath.Join(d.dir, n.host, "ingress/acme/certificates/*/*/*.key"))
	return files
}

// TestCertificateDrill moves sites to ACME while the CA cannot reach them, and then renews and changes their certificates.
//
//tier:drill 50s
func TestCertificateDrill(t *testing.T) {
	d := startCertificateDrill(t, "2")
	n1, n2 := d.nodes[0], d.nodes[1]
	const label = `node "n2" { labels = { "berth/ingress" = "%t" } }`
	d.deploy(0, "nodes", fmt.Sprintf(label, false))
	d.deploy(0, "site", d.secret, siteBlock("old", "site.test", `secret = secret.tls.name`), siteBlock("http", "plain.test", ""), siteBlock("any", "", ""))
	d.awaitKnownCertificate()
	urls := []string{"https://site.test", "http://plain.test", "http://named.test"}
	stop1 := d.keepVisiting(n1, urls...)
	key := d.awaitKey(n1, urls[0], "")

	t.Log("one apply deletes the secret, renames two ingresses, gives one a host and adds a site")
	acme := acmeBlock(d.ca.directory)
	others := siteBlock("plain", "plain.test", acme) + siteBlock("any", "named.test", acme) + siteBlock("new", "new.test", acme)
	out := d.deploy(0, "site", siteBlock("site", "site.test", acme), others)
	d.requireText(out, "new.test. IN A "+n1.address, "the former certificate serves", "plain HTTP serves")
	if _, err := d.visit(n1, "http://new.test"); err == nil {
		t.Error("the new site serves plain HTTP")
	}
	d.requireText(d.run("wait", "ingress/site", "--timeout", "2s").stderr, "not healthy after")

	t.Log("a node joins, a node restarts, and the stack goes back and forth")
	d.deploy(0, "nodes", fmt.Sprintf(label, true))
	stop2 := d.keepVisiting(n2, urls...)
	n1.stop()
	n1.start(d.bin)
	d.must(0, "rollback", "--stack", "site", "-auto-approve")
	d.deploy(0, "site", siteBlock("site", "site.test", acme), others)
	d.eventually("all orders have failed", func() (string, bool) {
		out := d.must(0, "get", "ingresses").stdout
		return out, strings.Count(out, "no certificate:") == 4
	})

	t.Log("the challenge path starts to work")
	d.ca.targets.Store(&[]string{n1.address, n2.address})
	began := time.Now()
	d.must(0, "wait", "ingress/site", "ingress/plain", "ingress/any", "ingress/new", "--timeout", "1m")
	t.Logf("the certificates took %s", time.Since(began))
	key = d.awaitKey(n1, urls[0], key)
	d.awaitKey(n2, urls[1], "")
	d.awaitKey(n2, "https://new.test", "")

	orders := d.ca.orders.Load()
	t.Log(d.must(0, "cert", "renew", "site").stdout)
	d.awaitKey(n2, urls[0], key)
	d.awaitKey(n1, urls[0], key)

	t.Log("an unusable secret is reverted, and a CA that does not answer is rolled back")
	d.deploy(0, "keys", `secret "bad" { data = { certificate = "x", key = "y" } }`)
	for _, name := range []string{"site", "renamed"} {
		d.requireText(d.deploy(4, "site", siteBlock(name, "site.test", `secret = "bad"`), others), "no usable certificate")
	}
	d.deploy(0, "site", siteBlock("site", "site.test", acmeBlock("https://"+nowhere)), others)
	n2.stop()
	n2.start(d.bin)
	d.must(0, "rollback", "--stack", "site", "-auto-approve")
	d.must(0, "wait", "ingress/site")
	if n := d.ca.orders.Load() - orders; n != 1 || d.ca.replacing.Load() != 1 {
		t.Errorf("%d orders, of which %d name the replaced certificate; want only that of the renewal", n, d.ca.replacing.Load())
	}
	d.eventually("each node stores four keys", func() (string, bool) {
		return fmt.Sprint(d.keys(n1), d.keys(n2)), len(d.keys(n1)) == 4 && len(d.keys(n2)) == 4
	})
	stop1()
	stop2()

	d.must(0, "node", "remove", "n2", "--force")
	d.awaitNoKeys(n2)
	d.must(0, "-C", filepath.Join(d.config, "site"), "destroy", "-auto-approve")
	d.awaitNoKeys(n1)
	d.eventually("the masters have deleted their keys", func() (string, bool) {
		out := d.must(0, "get", "host_records,acme_certificates").stdout
		return out, !strings.Contains(out, ".test")
	})
}

// TestReleasedNodeCertificateDrill changes to ACME on a node of format 4, which does not keep the former certificate.
//
//tier:drill 30s
func TestReleasedNodeCertificateDrill(t *testing.T) {
	d := startCertificateDrill(t, "1")
	n1 := d.nodes[0]
	released := berthOf(t, releasedSource(t, e2e.Releases[3]))
	n1.stop()
	n1.start(released)
	d.eventually("n1 is ready with format 4", func() (string, bool) {
		n := get[object.Node](d.realCluster, "nodes")[0]
		return n.Status.Message, n.Format() == 4 && n.Status.Condition == object.NodeReady
	})
	site := func(tls string) string {
		return strings.Replace(siteBlock("site", "site.test", tls), "response { status = 200 }", `redirect { to = "/" }`, 1)
	}
	awaitSerial := func(old string) (serial string) {
		d.eventually("n1 has a certificate", func() (string, bool) {
			serial = serialAt(n1.address + ":443")
			return serial, serial != "" && serial != old
		})
		return serial
	}
	d.deploy(0, "site", d.secret, site(`secret = secret.tls.name`))
	d.awaitKnownCertificate()
	first := awaitSerial("")
	d.requireText(d.deploy(4, "site", site(acmeBlock(d.ca.directory))), "n1 runs an older release")
	if awaitSerial("") != first {
		t.Error("the revert has not brought back the certificate")
	}
	d.eventually("the leader has dropped the failed order", func() (string, bool) {
		failure := get[object.Ingress](d.realCluster, "ingresses")[0].Status.Certificate.Failure
		return failure, failure == ""
	})
	d.ca.targets.Store(&[]string{n1.address})
	d.deploy(0, "site", site(acmeBlock(d.ca.directory)))
	awaitSerial(first)
	d.requireText(d.must(1, "cert", "renew", "site").stderr, "needs format 5")
}
