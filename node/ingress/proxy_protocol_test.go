package ingress

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/pires/go-proxyproto"

	"github.com/berthdev/berth/cluster/object"
)

func proxyHeader(t *testing.T, version byte, client string) string {
	at := &net.TCPAddr{IP: net.ParseIP(client), Port: 4711}
	b, err := proxyproto.HeaderProxyFromAddrs(version, at, at).Format()
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestProxyProtocol(t *testing.T) {
	w, a := newWorld(t), newAuthority(t)
	w.service("web", map[string]string{"web-1-0": pod(t, "x")})
	w.ingress("shop", secureSpec("shop.example", "tls", false, to("/", "web")))
	w.reads("shop", "tls", a.issue(t, "shop.example"))
	w.apply()
	waitFor(t, "the certificate", func() bool { return len(w.s.Lacks()) == 0 })
	for _, c := range []struct{ name, balancer, header, client string }{ // without a client, the request must fail
		{"version 1", "127.0.0.1", proxyHeader(t, 1, "192.0.2.7"), "192.0.2.7"},
		{"version 2", "127.0.0.0/8", proxyHeader(t, 2, "2001:db8::7"), "2001:db8::7"},
		{"health check", "127.0.0.1", "PROXY UNKNOWN\r\n", "127.0.0.1"},
		{"missing header", "127.0.0.1", "", ""},
		{"damaged header", "127.0.0.1", "PROXY TCP4 x\r\n", ""},
		{"direct client", "192.0.2.1", "", "127.0.0.1"},
		{"header of a direct client", "192.0.2.1", proxyHeader(t, 1, "192.0.2.7"), ""},
	} {
		w.balancers = []string{c.balancer}
		w.apply()
		for scheme, address := range map[string]string{"http": w.plain(), "https": w.secure()} {
			client := w.tlsClient(a, true)
			client.Transport.(*http.Transport).DialContext = func(context.Context, string, string) (net.Conn, error) {
				conn, err := net.Dial("tcp", address)
				if err == nil {
					_, err = conn.Write([]byte(c.header))
				}
				return conn, err
			}
			r, _ := http.NewRequest(http.MethodGet, scheme+"://shop.example/", nil)
			r.Header.Set(forwardedFor, "198.51.100.1")
			if c.client != "" {
				if h := w.do(client, r).saw(t).Headers; h.Get("X-Real-Ip") != c.client || h.Get(forwardedFor) != c.client {
					t.Errorf("%s, %s: the pod got %v", c.name, scheme, h)
				}
			} else if res, err := client.Do(r); err == nil {
				if res.Body.Close(); res.StatusCode != http.StatusBadRequest {
					t.Errorf("%s, %s: %s", c.name, scheme, res.Status)
				}
			}
		}
	}
}

func TestProxyProtocolAtForwardedPorts(t *testing.T) {
	f := newForwarding(t, "tcp")
	f.balancers = []string{"127.0.0.0/8"}
	f.service("app", map[string]string{"a": tcpPod(t, "a")})
	f.forward(object.IngressSpec{Deny: []string{"192.0.2.8"}})
	for header, want := range map[string]string{proxyHeader(t, 1, "192.0.2.7"): "a:hi", proxyHeader(t, 2, "192.0.2.7"): "a:hi", proxyHeader(t, 2, "192.0.2.8"): "", "": ""} {
		c, buf := f.dial(), make([]byte, 100)
		_, _ = c.Write([]byte(header + "hi"))
		if n, err := c.Read(buf); string(buf[:n]) != want {
			t.Errorf("after %q: got %q, want %q: %v", header, buf[:n], want, err)
		}
	}
}
