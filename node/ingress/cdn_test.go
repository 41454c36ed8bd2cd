package ingress

import (
	"crypto/tls"
	"net/http"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// viaCDN sends a request over HTTPS like a CDN that does not verify its origin.
func (w *world) viaCDN(host, path string) answer {
	request, err := http.NewRequest(http.MethodGet, "https://"+w.secure()+path, nil)
	must(w.t, err)
	request.Host = host
	return w.do(&http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{ServerName: host, InsecureSkipVerify: true}}}, request)
}

func TestChallengeIsAnsweredOverHTTPSWithoutACertificate(t *testing.T) {
	w := newShop(t, pod(t, "old"), object.IngressPath{}, func(c *Config) { c.NoOrders = true })
	w.changeShop(func(s *object.IngressSpec) { s.TLS = &object.IngressTLS{ACME: &object.ACME{}} })
	w.s.acme.renewalOf(shop).challenges.own.Store(new("token.proof"))
	w.viaCDN(shop, challengePath+"token").want(t, 200, "token.proof")

	w.changeShop(func(s *object.IngressSpec) { s.Host = "*." + shop })
	w.viaCDN("a."+shop, "/").want(t, 200, "")
}

func TestCertificateWithoutAHostServesOnlyUnnamedHosts(t *testing.T) {
	w, a := newShop(t, pod(t, "old"), object.IngressPath{}), newAuthority(t)
	w.ingress("customers", secureSpec("", "tls", true, to("/", "web")))
	w.reads("customers", "tls", a.issue(t, shop))
	w.apply()
	waitFor(t, "the certificate", func() bool { return len(w.s.Lacks()) == 0 })
	w.viaCDN("customer.example", "/").want(t, 200, "")
	if _, err := w.served(shop, a); err == nil {
		t.Error("the host of another ingress has got the certificate")
	}
}

func TestCDNDescribesOnlyTheClient(t *testing.T) {
	w := newShop(t, pod(t, "old"), object.IngressPath{})
	v := w.view()
	v.Network.Spec = object.NetworkSpec{TrustedProxies: []string{"127.0.0.1"}, ProxyHeaders: "client"}
	must(t, w.s.Apply(t.Context(), v))
	got := w.get(shop, "/", withHeader(forwardedFor, "192.0.2.66, 192.0.2.7"), withHeader(forwardedProto, "https"),
		withHeader(forwardedHost, "other.example"), withHeader("X-Forwarded-Port", "1")).saw(t).Headers
	for name, want := range map[string]string{forwardedFor: "192.0.2.7, 127.0.0.1", "X-Real-Ip": "192.0.2.7", forwardedProto: "https", forwardedHost: shop, "X-Forwarded-Port": ""} {
		if got.Get(name) != want {
			t.Errorf("%s is %q, want %q", name, got.Get(name), want)
		}
	}
}
