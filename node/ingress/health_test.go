package ingress

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
)

func TestHealthPath(t *testing.T) {
	var healthy atomic.Bool
	w := newWorld(t, func(c *Config) { c.Healthy = func(context.Context) bool { return healthy.Load() } })
	w.service("web", map[string]string{"web-1-0": pod(t, "x")})
	w.ingress("shop", secureSpec("shop.example", "tls", true, to("/", "web")))
	w.reads("shop", "tls", newAuthority(t).issue(t, "shop.example"))
	w.balancers = []string{"127.0.0.1"}
	w.apply()
	waitFor(t, "the certificate", func() bool { return len(w.s.Lacks()) == 0 })
	for _, request := range []string{
		"OPTIONS /.well-known/berth/health HTTP/1.0\r\n\r\n",
		"GET /.well-known/berth/health HTTP/1.0\r\n\r\n",
		"HEAD /.well-known/berth/health HTTP/1.1\r\nHost: shop.example\r\nConnection: close\r\n\r\n",
	} {
		for _, address := range []string{w.plain(), w.secure()} {
			for state, want := range map[bool]string{true: " 200 OK", false: " 503 Service"} {
				healthy.Store(state)
				conn, err := net.Dial("tcp", address)
				if err != nil {
					t.Fatal(err)
				}
				io.WriteString(conn, "PROXY UNKNOWN\r\n")
				if address == w.secure() {
					conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
				}
				io.WriteString(conn, request)
				if got, err := io.ReadAll(conn); !strings.Contains(string(got), want) {
					t.Errorf("%q at %s: got %q, want%s: %v", request, address, got, want, err)
				}
				conn.Close()
			}
		}
	}
}
