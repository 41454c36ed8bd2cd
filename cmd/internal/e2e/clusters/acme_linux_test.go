package clusters

import (
	"bytes"
	"context"
	"crypto/x509"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/node/ingress"
)

// acmeCluster has a real master, a CA, and a real ingress for each of its simulated nodes.
type acmeCluster struct {
	*clustertest.Cluster
	t       *testing.T
	ca      *pebble
	site    *object.Ingress
	servers map[string]*acmeServer
}

type acmeServer struct {
	plain, secure string
	stop          func()
}

// startACME labels the nodes n1 to n3, but not n4, and creates an ingress for site.test. The nodes cannot reach that host.
func startACME(t *testing.T, lifetime, nodeTimeout time.Duration) *acmeCluster {
	if testing.Short() {
		t.Skip("waits for a CA")
	}
	t.Parallel()
	c := &acmeCluster{Cluster: clustertest.Start(t, clustertest.Options{Masters: 1, Nodes: 4, NodeTimeout: nodeTimeout}), t: t, ca: startPebble(t, "127.0.0.1", lifetime), servers: map[string]*acmeServer{}}
	for _, name := range []string{"n1", "n2", "n3"} {
		n, err := c.Client().Get(t.Context(), object.Ref{Kind: object.KindNode, Name: name})
		noError(t, err)
		n.Head().Labels, n.Head().Version = map[string]string{"berth/ingress": "true"}, 0
		c.put(n)
	}
	c.site = &object.Ingress{Meta: object.Meta{Kind: object.KindIngress, Namespace: "default", Name: "site"}, Spec: object.IngressSpec{
		Host: "site.test", TLS: &object.IngressTLS{ACME: &object.ACME{Directory: c.ca.directory}},
		Paths: []object.IngressPath{{Path: "/", Match: "prefix", Protocol: "http", Timeout: object.Duration(time.Minute), ConnectTimeout: object.Duration(time.Minute), Redirect: &object.Redirect{To: "/", Code: 308}}},
	}}
	c.put(c.site)
	return c
}

func (c *acmeCluster) put(o object.Object) {
	c.t.Helper()
	_, err := c.Client().Put(c.t.Context(), o)
	noError(c.t, err)
}

func (c *acmeCluster) as(node string) *client.Client {
	return c.ClientOf(c.Identity(node, object.RoleNode))
}

// serve starts the ingress of a node, which then follows the site at the masters.
func (c *acmeCluster) serve(node, dir string) {
	roots, masters := x509.NewCertPool(), c.as(node)
	roots.AppendCertsFromPEM([]byte(c.ca.root))
	s, err := ingress.Open(ingress.Config{HTTP: []string{"127.0.0.1:0"}, HTTPS: []string{"127.0.0.1:0"}, Dir: dir, Certificates: masters, Secrets: masters, Authorities: roots,
		SelfTest: &http.Transport{Proxy: func(*http.Request) (*url.URL, error) { return url.Parse("http://" + nowhere) }},
		Logger:   slog.New(slog.NewTextHandler(c.t.Output(), nil)).With("node", node)})
	noError(c.t, err)
	ctx, cancel := context.WithCancel(c.t.Context())
	noError(c.t, s.Apply(ctx, &object.NetworkView{Ingresses: []*object.Ingress{c.site}}))
	var following sync.WaitGroup
	following.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			if list, err := client.List[*object.Ingress](ctx, masters, object.KindIngress, client.ListOptions{}); err == nil {
				_ = s.Apply(ctx, &object.NetworkView{Ingresses: list})
			}
		}
	})
	plain, secure := s.Addresses()
	c.servers[node] = &acmeServer{plain[0].String(), secure[0].String(), sync.OnceFunc(func() {
		cancel()
		following.Wait()
		_ = s.Close(ctx)
		delete(c.servers, node)
	})}
	c.t.Cleanup(c.servers[node].stop)
}

// permit lets the CA handle one order, whose validations reach all running nodes.
func (c *acmeCluster) permit() {
	var targets []string
	for _, s := range c.servers {
		targets = append(targets, s.plain)
	}
	c.ca.targets.Store(&targets)
	c.ca.permits <- struct{}{}
}

func (c *acmeCluster) current() *object.Ingress {
	in, err := client.Get[*object.Ingress](c.t.Context(), c.Client(), c.site.Ref())
	noError(c.t, err)
	return in
}

func (c *acmeCluster) records() []*object.ACMECertificate {
	list, err := client.List[*object.ACMECertificate](c.t.Context(), c.Client(), object.KindACMECertificate, client.ListOptions{})
	noError(c.t, err)
	return list
}

// awaitCertificate returns the serial number when the status and all nodes have the same new one.
func (c *acmeCluster) awaitCertificate(old string) (serial string) {
	c.t.Helper()
	c.Eventually("all nodes serve the same new certificate", func() bool {
		serial = c.current().Status.Certificate.Serial
		for _, s := range c.servers {
			if serialAt(s.secure) != serial {
				return false
			}
		}
		return serial != "" && serial != old
	})
	return serial
}

// awaitColumn waits for a text in a column of berth get ingresses.
func (c *acmeCluster) awaitColumn(title, text string) {
	c.t.Helper()
	c.Eventually(title+" has "+text, func() bool {
		return strings.Contains(view.Cell(object.KindIngress, title, c.current(), time.Now()), text)
	})
}

func (c *acmeCluster) requireEvent(reason string) {
	c.t.Helper()
	events, err := client.List[*object.Event](c.t.Context(), c.Client(), object.KindEvent, client.ListOptions{Of: c.site.Ref()})
	if !slices.ContainsFunc(events, func(e *object.Event) bool { return e.Spec.Reason == reason }) {
		c.t.Errorf("the ingress has no event %s: %v", reason, err)
	}
}

// TestIngressNodesShareOneCertificate loses the node that renews the certificate, in the middle of its order.
func TestIngressNodesShareOneCertificate(t *testing.T) {
	c := startACME(t, 8*time.Second, 8*time.Second)
	for _, n := range []string{"n1", "n2", "n3"} {
		c.serve(n, t.TempDir())
	}
	c.permit()
	first := c.awaitCertificate("")
	c.Eventually("a node renews the certificate", func() bool { return c.ca.waiting.Load() > 0 })
	if n := c.ca.orders.Load(); n != 2 {
		t.Fatalf("%d orders, want one for the certificate and one for its renewal", n)
	}
	lost := c.records()[0].Spec.Order.Node
	c.servers[lost].stop()
	c.Node(lost).Stop()
	c.awaitColumn("ADDRESSES", lost+" is lost")
	orders := 2 // The CA refuses the order with replaces from another account, and a plain order follows.
	if pebbleMisses(first) {
		orders += 2 // The client repeats the first order twice after status 500.
	}
	for range orders {
		c.permit()
	}
	c.awaitCertificate(first)
}

func TestFailedOrderIsReportedAndEndsWithItsIngress(t *testing.T) {
	c := startACME(t, time.Hour, time.Hour)
	c.serve("n1", t.TempDir())
	c.ca.targets.Store(&[]string{c.servers["n1"].secure}) // the wrong port
	c.ca.permits <- struct{}{}
	c.awaitColumn("LACKS", "no certificate: the host must lead to port 80")
	c.requireEvent("certificate_failed")
	answer, err := c.as("n2").ShareCertificate(t.Context(), object.ACMERequest{Host: "site.test", Account: *c.site.Spec.TLS.ACME, Claim: true})
	if err != nil || answer.Granted || answer.Wait <= 0 {
		t.Errorf("another node need not wait after the failure: %+v, %v", answer, err)
	}

	changed := c.current()
	changed.Spec.TLS.ACME.Email = "ops@site.test"
	c.put(changed)
	c.Eventually("the changed account is tried", func() bool { return c.ca.waiting.Load() == 1 })
	_, err = c.Client().Delete(t.Context(), c.site.Ref(), 0)
	noError(t, err)
	c.Eventually("the order and its record have ended", func() bool { return c.ca.waiting.Load() == 0 && len(c.records()) == 0 })
}

func TestCertificateSurvivesTheMasters(t *testing.T) {
	c := startACME(t, 90*24*time.Hour, time.Hour)
	var before bytes.Buffer
	_, err := c.Client().SaveSnapshot(t.Context(), &before)
	noError(t, err)
	dir := t.TempDir()
	c.serve("n1", dir)
	c.permit()
	serial := c.awaitCertificate("")
	c.requireEvent("certificate_issued")

	// The node gives its certificate back to masters that have lost it.
	c.servers["n1"].stop()
	noError(t, c.Client().RestoreSnapshot(t.Context(), func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(before.Bytes())), nil }))
	c.serve("n1", dir)
	c.awaitCertificate("")

	// The masters alone give it to a new node, after they have retired the key that encrypted it.
	c.servers["n1"].stop()
	_, err = c.Client().Rotate(t.Context(), object.RotateKeyring, object.RotationRequest{Target: 1})
	noError(t, err)
	dir = t.TempDir()
	c.serve("n2", dir)
	c.awaitCertificate("")

	c.servers["n2"].stop()
	c.Stop(c.Leader())
	c.serve("n2", dir)
	if got := serialAt(c.servers["n2"].secure); got != serial || c.ca.orders.Load() != 1 {
		t.Errorf("without masters the node serves %q, want %s; there were %d orders", got, serial, c.ca.orders.Load())
	}
}

func TestCertificateIsRenewedWithoutMastersBeforeItExpires(t *testing.T) {
	c := startACME(t, 90*24*time.Hour, time.Hour)
	_, err := c.as("n2").ShareCertificate(t.Context(), object.ACMERequest{Host: "site.test", Account: *c.site.Spec.TLS.ACME, Have: selfSigned(t, "site.test", 80*24*time.Hour)})
	noError(t, err)
	dir, master := t.TempDir(), c.Leader()
	c.serve("n1", dir)
	old := c.awaitCertificate("")
	c.servers["n1"].stop()
	c.Stop(master)
	c.serve("n1", dir)
	c.permit()
	close(c.ca.permits) // the CA refuses to replace a certificate that it does not know
	c.Eventually("the node has renewed it", func() bool { return serialAt(c.servers["n1"].secure) != old })
	c.Restart(master)
	c.awaitCertificate(old)
}

func TestOnlyIngressNodesGetCertificateKeys(t *testing.T) {
	c := startACME(t, time.Hour, time.Hour)
	share := func(k *client.Client, host string, have object.KeyPair) (object.ACMEAnswer, error) {
		return k.ShareCertificate(t.Context(), object.ACMERequest{Host: host, Account: *c.site.Spec.TLS.ACME, Have: have})
	}
	pair, older := selfSigned(t, "site.test", 0), selfSigned(t, "site.test", time.Hour)
	_, err := share(c.as("n1"), "site.test", pair)
	noError(t, err)
	if answer, err := share(c.as("n2"), "site.test", older); answer.Current != pair {
		t.Errorf("a node with an older certificate does not get the newer one: %v", err)
	}
	for who, k := range map[string]*client.Client{"a node without the label": c.as("n4"), "an administrator": c.Client()} {
		if _, err := share(k, "site.test", object.KeyPair{}); !object.IsCode(err, object.CodeForbidden) {
			t.Errorf("%s: %v", who, err)
		}
	}
	other := selfSigned(t, "other.test", 0)
	for what, bad := range map[string]object.KeyPair{"another host": other, "another key": {Chain: pair.Chain, Key: older.Key}, "the future": selfSigned(t, "site.test", -48*time.Hour), "no PEM": {Chain: "x"}} {
		if _, err := share(c.as("n1"), "site.test", bad); !object.IsCode(err, object.CodeInvalid) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := share(c.as("n1"), "other.test", other); !object.IsCode(err, object.CodeInvalid) {
		t.Errorf("a host without an ingress: %v", err)
	}
	record := c.records()[0]
	stored, _ := c.Snapshot().Get(record.Ref())
	encoded, err := object.Encode(stored)
	noError(t, err)
	if !bytes.Contains(encoded, []byte(pair.Chain)) || bytes.Contains(encoded, []byte("PRIVATE KEY")) || len(record.Spec.Key.Sealed) > 0 || record.Spec.Key.Digest != "" {
		t.Error("the key is stored in plain, or its ciphertext leaves the masters")
	}
}

func TestExpiringCertificateInASecretIsReported(t *testing.T) {
	c := startACME(t, time.Hour, time.Hour)
	store := func(age time.Duration) {
		pair := selfSigned(t, "site.test", age)
		s := &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: "default", Name: "tls"}}
		object.SetDefaults(&s.Spec)
		s.Spec.Data = map[string]object.Sensitive{}
		var err error
		for key, text := range map[string]string{object.TLSCertificate: pair.Chain, object.TLSKey: pair.Key} {
			s.Spec.Data[key], err = c.Keys(c.Leader()).Seal(s.Ref(), key, text)
			noError(t, err)
		}
		change := object.Changeset{Author: "test", Time: time.Now()}
		if was, ok := c.Snapshot().Get(s.Ref()); ok {
			change.Update(was, s)
		} else {
			change.Create(s)
		}
		_, err = c.Propose(t.Context(), change)
		noError(t, err)
	}
	store(77 * 24 * time.Hour)
	c.site.Spec.TLS = &object.IngressTLS{Secret: "tls"}
	c.put(c.site)
	c.awaitColumn("LACKS", "the certificate expires at")
	c.requireEvent("certificate_expiring")
	store(75 * 24 * time.Hour)
	c.Eventually("nothing is lacking", func() bool { return view.Cell(object.KindIngress, "LACKS", c.current(), time.Now()) == "" })
}

func TestRenewalOnRequest(t *testing.T) {
	c := startACME(t, 90*24*time.Hour, time.Hour)
	dirs := map[string]string{"n1": t.TempDir(), "n2": t.TempDir()}
	for node, dir := range dirs {
		c.serve(node, dir)
	}
	c.permit()
	first := c.awaitCertificate("")
	renew := func(name, may, namespace string) error {
		c.put(&object.Grant{Meta: object.Meta{Kind: object.KindGrant, Name: name}, Spec: object.GrantSpec{To: []string{name}, May: may, Namespaces: []string{namespace}}})
		_, err := c.ClientOf(c.Identity(name, object.RoleUser)).RenewIngressCertificate(t.Context(), "default", "site")
		return err
	}
	for _, err := range []error{renew("reader", object.MayRead, "default"), renew("neighbor", object.MayWrite, "other")} {
		if !object.IsCode(err, object.CodeForbidden) {
			t.Errorf("without the right to write the ingress: %v", err)
		}
	}
	noError(t, renew("owner", object.MayWrite, "default"))
	c.permit()
	second := c.awaitCertificate(first)
	if c.ca.replacing.Load() == 0 {
		t.Error("the renewal did not name the certificate that it replaces")
	}

	c.ca.limited.Store(true)
	noError(t, renew("owner2", object.MayWrite, "default"))
	c.awaitColumn("LACKS", "too many orders")
	answer, err := c.as("n3").ShareCertificate(t.Context(), object.ACMERequest{Host: "site.test", Account: *c.site.Spec.TLS.ACME})
	noError(t, err)
	answer, err = c.as("n3").ShareCertificate(t.Context(), object.ACMERequest{Host: "site.test", Account: *c.site.Spec.TLS.ACME, Have: answer.Current, Claim: true, Path: object.ChallengeAnswered})
	if err != nil || answer.Wait.D() < 3*time.Hour || renew("owner3", object.MayWrite, "default") == nil {
		t.Errorf("Retry-After is not respected: %+v, %v", answer, err)
	}
	c.ca.limited.Store(false)

	// n2 is away while the ingress is deleted and created again.
	c.servers["n2"].stop()
	_, err = c.Client().Delete(t.Context(), c.site.Ref(), 0)
	noError(t, err)
	c.Eventually("the masters and n1 have deleted the key", func() bool {
		keys, _ := filepath.Glob(filepath.Join(dirs["n1"], "acme/certificates/*/*/*.key"))
		return len(keys)+len(c.records()) == 0
	})
	c.servers["n1"].stop()
	c.put(c.site)
	c.serve("n2", dirs["n2"])
	c.permit()
	c.awaitCertificate(second)
}

func TestFormerCertificateServesUntilTheNewOneExists(t *testing.T) {
	c := startACME(t, 90*24*time.Hour, time.Hour)
	c.serve("n1", t.TempDir())
	c.permit()
	serial := c.awaitCertificate("")
	for _, tls := range []*object.IngressTLS{{ACME: &object.ACME{Directory: "https://" + nowhere}}, {Secret: "missing"}, c.site.Spec.TLS} {
		c.site.Spec.TLS = tls
		c.put(c.site)
		c.Eventually("the masters have seen the change", func() bool {
			if got := serialAt(c.servers["n1"].secure); got != serial {
				t.Fatalf("with %+v, the node serves %q", tls, got)
			}
			in := c.current()
			return in.Status.Certificate.Source == in.CertificateSource(c.Snapshot().Get)
		})
		c.serve("n2", t.TempDir())
		c.Eventually("a new node serves the certificate", func() bool { return serialAt(c.servers["n2"].secure) == serial })
		c.servers["n2"].stop()
	}
	if c.awaitCertificate("") != serial || c.ca.orders.Load() != 1 {
		t.Error("the return to the first CA needed another order")
	}
}

func TestOnlyTheOrderingNodeGetsTheDNSToken(t *testing.T) {
	c := startACME(t, time.Hour, time.Hour)
	claim := func(node string) object.ACMEAnswer {
		answer, err := c.as(node).ShareCertificate(t.Context(), object.ACMERequest{Host: "site.test", Account: *c.site.Spec.TLS.ACME, Claim: true})
		noError(t, err)
		return answer
	}
	c.site.Spec.TLS.ACME.DNS = &object.ACMEDNS{Provider: object.DNSCloudflare, Secret: "dns"}
	c.put(c.site)
	if claim("n1").Granted {
		t.Error("an order without a token was granted")
	}
	c.awaitColumn("LACKS", `needs the key "token"`)

	secret := &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: "default", Name: "dns"}}
	object.SetDefaults(&secret.Spec)
	token, err := c.Keys(c.Leader()).Seal(secret.Ref(), object.DNSToken, "\ufeffthe-token\r\n")
	noError(t, err)
	secret.Spec.Data = map[string]object.Sensitive{object.DNSToken: token}
	change := object.Changeset{Author: "test", Time: time.Now()}
	change.Create(secret)
	_, err = c.Propose(t.Context(), change)
	noError(t, err)
	if first, second := claim("n1").DNS.Token, claim("n2").DNS.Token; first != "the-token" || second != "" {
		t.Errorf("the nodes get %q and %q", first, second)
	}
	if shared, err := c.as("n2").IngressSecrets(t.Context(), "default", "site"); err != nil || len(shared.Secrets) > 0 {
		t.Errorf("all ingress nodes get %v, %v", shared, err)
	}
}
