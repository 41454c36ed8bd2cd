package ingress

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func holding(d time.Duration) func(*Config) { return func(c *Config) { c.Hold = d } }

func (w *world) setPods(pods map[string]string) {
	w.service("web", pods)
	w.apply()
}

// heldUpload sends a whole request, and returns when it waits for a pod.
func (w *world) heldUpload() upload {
	u := w.beginUpload(5)
	u.send(5)
	waitFor(w.t, "the request is held", func() bool { return w.s.held.Load() == 1 })
	return u
}

func TestShortGapIsAPause(t *testing.T) {
	for _, buffer := range []bool{false, true} {
		w := newShop(t, pod(t, "old"), object.IngressPath{Buffer: buffer}, holding(time.Hour))
		w.setPods(nil)
		u := w.heldUpload()
		w.setPods(map[string]string{"web-new-0": pod(t, "new")})
		if got, _ := io.ReadAll(u.wantStatus(200)); !strings.Contains(string(got), `"body":5`) {
			t.Errorf("the pod saw %s", got)
		}
	}
}

func TestRequestWaitsForARestartedProcess(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.90.1:0") // no other test can take a port of this address
	must(t, err)
	l.Close()
	w := newShop(t, l.Addr().String(), object.IngressPath{Retries: 2}, holding(time.Hour))
	u := w.heldUpload()
	l, err = net.Listen("tcp", l.Addr().String())
	must(t, err)
	restarted := httptest.Server{Listener: l, Config: &http.Server{Handler: http.NotFoundHandler()}}
	restarted.Start()
	defer restarted.Close()
	u.wantStatus(404)
}

func TestRequestsThatAreNotHeld(t *testing.T) {
	for name, prepare := range map[string]func(*world, *gap){
		"a long outage":  func(_ *world, g *gap) { g.since.Store(new(time.Now().Add(-time.Hour))) },
		"a full service": func(_ *world, g *gap) { g.held.Store(mostHeldEach) },
		"a full node":    func(w *world, _ *gap) { w.s.held.Store(mostHeld) },
		"a new service":  func(w *world, _ *gap) { w.ingress("shop", simple(shop, to("/", "other"))) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newShop(t, pod(t, "old"), object.IngressPath{}, holding(time.Hour))
			w.setPods(nil)
			prepare(w, w.s.table.Load().route(shop, "/").backends[0].gap)
			w.setPods(nil) // a further view does not start the time again
			w.beginUpload(0).wantStatus(503)
		})
	}
}

func TestHeldRequestPassesNoNewRule(t *testing.T) {
	for _, edit := range []func(*object.IngressSpec){
		func(s *object.IngressSpec) { s.Deny = []string{"127.0.0.0/8"} },
		func(s *object.IngressSpec) { s.BasicAuth = &object.BasicAuth{Secret: "users"} },
	} {
		w := newShop(t, pod(t, "old"), object.IngressPath{}, holding(time.Hour))
		w.setPods(nil)
		u := w.heldUpload()
		w.service("web", map[string]string{"web-new-0": pod(t, "new")})
		w.changeShop(edit)
		u.wantStatus(503)
	}
}

func withHeader(name, value string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set(name, value) }
}

func TestErrorPage(t *testing.T) {
	busy := podWith(t, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "from the pod", http.StatusServiceUnavailable)
	})
	w := newShop(t, busy, object.IngressPath{}, holding(50*time.Millisecond))
	w.changeShop(func(s *object.IngressSpec) { s.ErrorPage = "<h1>Back soon</h1>" })
	browser := withHeader("Accept", "text/html,*/*;q=0.8")
	w.get(shop, "/", browser).want(t, 503, "from the pod")
	w.setPods(nil)
	w.get(shop, "/").want(t, 503, "no pod is ready")
	page := w.get(shop, "/", browser)
	page.want(t, 503, "<h1>Back soon</h1>")
	if !isHTML(page.Response) || page.Header.Get("Cache-Control") != "no-store" {
		t.Errorf("the page has the headers %v", page.Header)
	}
}
