package ingress

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/berthdev/berth/cluster/object"
)

func TestRedirectKeepsThePathAsSent(t *testing.T) {
	w := newWorld(t)
	w.ingress("shop", simple(shop, object.IngressPath{Path: "/", Redirect: &object.Redirect{To: "{path}", Code: 308}}))
	w.apply()
	for sent, want := range map[string]string{
		"/a%2Fb%3Fc%23d/100%25/?q=%20": "/a%2Fb%3Fc%23d/100%25/?q=%20",
		"/to/https://other.example/":   "/to/https://other.example/",
		"///other.example":             "/other.example",
		`/\other.example`:              "/%5Cother.example",
	} {
		if got := w.get(shop, sent).Header.Get("Location"); got != want {
			t.Errorf("%s leads to %s, want %s", sent, got, want)
		}
	}
}

func TestCompressionKeepsHeaders(t *testing.T) {
	w := newShop(t, podWith(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/events" {
			w.Header().Set("Content-Type", "text/event-stream")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
			return
		}
		w.WriteHeader(http.StatusEarlyHints)
		if r.URL.Path == "/untyped" {
			w.Header()["Content-Type"] = nil
		}
		fmt.Fprint(w, strings.Repeat("<html>", 1000))
	}), object.IngressPath{})
	w.changeShop(func(s *object.IngressSpec) { s.Gzip, s.Host = true, "" })
	if page := w.get(shop, "/"); !page.Uncompressed || page.Header.Get("Vary") != "Accept-Encoding" {
		t.Errorf("the page after early hints has %v", page.Header)
	}
	if got := w.get(shop, "/untyped").Header["Content-Type"]; got != nil {
		t.Errorf("the type %s was guessed", got)
	}
	events, err := w.client.Get("http://" + w.plain() + "/events") // it returns without any event
	must(t, err)
	events.Body.Close()
}

func TestOnlyTrustedProxiesDescribeTheRequest(t *testing.T) {
	w := newShop(t, pod(t, "old"), object.IngressPath{})
	for _, want := range []string{"", "claimed"} {
		for _, name := range []string{"X-Forwarded-Port", "X-Forwarded-Prefix", "X-Forwarded-Ssl"} {
			if got := w.get(shop, "/", withHeader(name, "claimed")).saw(t).Headers.Get(name); got != want {
				t.Errorf("with the proxies %v, %s is %q", w.trusted, name, got)
			}
		}
		w.trusted = []string{"127.0.0.1"}
		w.apply()
	}
}

func TestLogNamesTheCrawler(t *testing.T) {
	w := newShop(t, pod(t, "old"), object.IngressPath{})
	w.get(shop, "/", withHeader("User-Agent", `a "bot"`), withHeader("Referer", "https://other.example/a?token=1"))
	waitFor(t, "the line is written", func() bool {
		return strings.Contains(w.access.String(), `"user_agent":"a \"bot\"","referrer":"https://other.example/a"`)
	})
}

func TestBrokenResponseCountsAsAnError(t *testing.T) {
	w := newShop(t, podWith(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		fmt.Fprint(w, "half")
	}), object.IngressPath{})
	_, _ = io.Copy(io.Discard, w.beginUpload(0))
	if got := testutil.ToFloat64(w.s.metrics.requests.WithLabelValues("shop/shop", "/", "web", "web-old", "5xx")); got != 1 {
		t.Errorf("%v errors were counted", got)
	}
}

// A POST fails if the pod closes an idle connection at the same moment, so the ingress must be the first.
func TestIngressClosesIdleConnections(t *testing.T) {
	closed := make(chan struct{})
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			close(closed)
		}
	}
	server.Start()
	defer server.Close()
	newShop(t, server.Listener.Addr().String(), object.IngressPath{}).get(shop, "/").want(t, 404, "")
	select {
	case <-closed:
	case <-time.After(time.Minute):
		t.Error("the connection is still open")
	}
}
