package clusters

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"

	"github.com/berthdev/berth/cluster/object"
)

// selfSigned returns a certificate of some age for a name or an address. It is valid for 90 days.
func selfSigned(t *testing.T, host string, age time.Duration) object.KeyPair {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	noError(t, err)
	c := &x509.Certificate{DNSNames: []string{host}, NotBefore: time.Now().Add(-age), NotAfter: time.Now().Add(90*24*time.Hour - age)}
	c.Subject.CommonName = host // curl refuses an issuer without a name
	if ip := net.ParseIP(host); ip != nil {
		c.DNSNames, c.IPAddresses = nil, []net.IP{ip}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	noError(t, err)
	private, err := x509.MarshalECPrivateKey(key)
	noError(t, err)
	return object.KeyPair{Chain: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), Key: string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private}))}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// pebble is Let's Encrypt's test CA. It validates each challenge three times, through a balancer that takes turns
// among its targets.
type pebble struct {
	directory string
	root      string       // the certificate of its API
	balancer  string       // its URL; as a proxy, it lets nodes test the challenge path without a name server
	issuer    []byte       // the root of the certificates that it issues
	limited   atomic.Bool  // orders get status 429 and Retry-After
	replacing atomic.Int64 // orders that name the certificate that they replace
	targets   atomic.Pointer[[]string]
	dialTXT   atomic.Pointer[func() (net.Conn, error)] // connects to the name server for DNS challenges
	permits   chan struct{}                            // each order waits for one
	orders    atomic.Int64                             // that have arrived
	waiting   atomic.Int64                             // for a permit
}

func startPebble(t *testing.T, host string, lifetime time.Duration) *pebble {
	for name, value := range map[string]string{"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "0"} {
		noError(t, os.Setenv(name, value)) // parallel tests cannot use t.Setenv, and all set the same values
	}
	pair := selfSigned(t, host, time.Hour)
	p := &pebble{root: pair.Chain, permits: make(chan struct{}, 10)}
	quiet := log.New(io.Discard, "", 0)
	p.targets.Store(&[]string{nowhere})
	var turn atomic.Int64
	balancer := httptest.NewUnstartedServer(&httputil.ReverseProxy{ErrorLog: quiet, Transport: &http.Transport{DisableKeepAlives: true}, Rewrite: func(r *httputil.ProxyRequest) {
		targets := *p.targets.Load()
		r.Out.URL.Scheme, r.Out.URL.Host = "http", targets[int(turn.Add(1))%len(targets)]
	}})
	balancer.Listener.Close()
	var err error
	balancer.Listener, err = net.Listen("tcp", host+":0")
	noError(t, err)
	balancer.Start()
	t.Cleanup(balancer.Close)
	store := db.NewMemoryStore()
	authority := ca.New(quiet, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: uint64(lifetime.Seconds())}})
	p.balancer, p.issuer = balancer.URL, authority.GetRootCert(0).PEM()
	validator := va.New(quiet, balancer.Listener.Addr().(*net.TCPAddr).Port, 1, false, p.nameServer(t, host), store)
	front := wfe.New(quiet, store, validator, authority, []string{"pebble.test"}, false, false, 1, 1)
	api := front.Handler()

	l, err := net.Listen("tcp", host+":0")
	noError(t, err)
	cert, err := tls.X509KeyPair([]byte(pair.Chain), []byte(pair.Key))
	noError(t, err)
	server := &http.Server{ErrorLog: quiet, TLSConfig: &tls.Config{Certificates: []tls.Certificate{cert}}, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/order-plz" && p.limited.Load() {
			w.Header().Set("Retry-After", "12000")
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusTooManyRequests)
			io.WriteString(w, `{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many orders"}`)
		} else if r.URL.Path != "/order-plz" || p.permitted(r) {
			api.ServeHTTP(w, r)
		}
	})}
	go func() { _ = server.ServeTLS(l, "", "") }()
	t.Cleanup(func() { server.Close() })
	p.directory = "https://" + l.Addr().String() + wfe.DirectoryPath
	return p
}

// pebbleMisses reports whether Pebble answers 500 to an order that replaces a certificate. It stores a serial number without
// the leading zero that DER adds before a high bit, but looks it up with that zero. This affects one certificate in 256.
func pebbleMisses(serial string) bool { return len(serial)%2 == 0 && serial[0] >= '8' }

// nowhere is a target that cannot be dialed.
const nowhere = "127.0.0.1:0"

// configureAgents makes the agents that start from now on trust the CA, and test the challenge path through its balancer.
func (p *pebble) configureAgents(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ca.pem")
	writeFile(t, file, p.root)
	t.Setenv("SSL_CERT_FILE", file)
	t.Setenv("HTTP_PROXY", p.balancer)
	t.Setenv("NO_PROXY", "0.0.0.0/0") // only names go through the proxy
}

// permitted holds an order until the test permits it, or its client gives up.
func (p *pebble) permitted(r *http.Request) bool {
	body, _ := io.ReadAll(r.Body) // the server notices a closed connection only afterwards
	r.Body = io.NopCloser(bytes.NewReader(body))
	var signed struct{ Payload string }
	json.Unmarshal(body, &signed)
	if order, _ := base64.RawURLEncoding.DecodeString(signed.Payload); bytes.Contains(order, []byte(`"replaces"`)) {
		p.replacing.Add(1)
	}
	p.waiting.Add(1)
	defer p.waiting.Add(-1)
	p.orders.Add(1)
	select {
	case <-p.permits:
		return true
	case <-r.Context().Done():
		return false
	}
}

// nameServer returns the address of a DNS server that finds every host at one address.
func (p *pebble) nameServer(t *testing.T, address string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		_ = dns.ActivateAndServe(l, nil, dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
			m := new(dns.Msg).SetReply(q)
			if q.Question[0].Qtype == dns.TypeA {
				m.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(address)}}
			}
			if q.Question[0].Qtype == dns.TypeTXT {
				m.Answer = p.lookUpTXT(q)
			}
			_ = w.WriteMsg(m)
		}))
	}()
	return l.Addr().String()
}

func (p *pebble) lookUpTXT(q *dns.Msg) []dns.RR {
	conn, err := (*p.dialTXT.Load())()
	if err != nil {
		return nil
	}
	defer conn.Close()
	answer, _, err := new(dns.Client).ExchangeWithConn(q, &dns.Conn{Conn: conn})
	if err != nil {
		return nil
	}
	return answer.Answer
}

// serialAt returns the serial number of the certificate for site.test at an address, or "" if there is none.
func serialAt(address string) string {
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", address, &tls.Config{ServerName: "site.test", InsecureSkipVerify: true})
	if err != nil {
		return ""
	}
	defer c.Close()
	return serialOf(c.ConnectionState())
}

// serialOf returns "" for the certificate with which a node waits for the real one.
func serialOf(connection tls.ConnectionState) string {
	leaf := connection.PeerCertificates[0]
	if strings.HasPrefix(leaf.Issuer.CommonName, "Berth is waiting") {
		return ""
	}
	return leaf.SerialNumber.Text(16)
}
