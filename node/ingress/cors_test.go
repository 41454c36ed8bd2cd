package ingress

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestCORS(t *testing.T) {
	w := newWorld(t)
	generous := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		w.Header().Set("Access-Control-Allow-Origin", "*")
	}))
	defer generous.Close()
	w.service("api", map[string]string{"api-1": generous.Listener.Addr().String()})
	w.ingress("api", object.IngressSpec{
		Paths: []object.IngressPath{{Path: "/", Service: "api"}}, BasicAuth: &object.BasicAuth{Secret: "users"},
		CORS: &object.CORS{Origins: []string{"https://*.example"}, Methods: []string{"GET", "PUT"}, Headers: []string{"Authorization"}, Expose: []string{"X-Total"}, Credentials: true, MaxAge: object.Duration(time.Hour)},
	})
	w.reads("api", "users", map[string]string{"kim": "secret"})
	w.apply()
	waitFor(t, "the passwords", func() bool { return w.get("api.example", "/").StatusCode == http.StatusUnauthorized })
	const good = "https://app.example"
	for _, c := range []struct {
		name, origin, preflight, password string
		status                            int
		want                              map[string]string
	}{
		{"preflight", good, "PUT", "", 204, map[string]string{"Allow-Origin": good, "Allow-Methods": "PUT", "Allow-Headers": "authorization", "Allow-Credentials": "true", "Max-Age": "3600"}},
		{"preflight of another method", good, "DELETE", "", 204, map[string]string{"Allow-Origin": ""}},
		{"preflight of another origin", "https://app.test", "PUT", "", 204, map[string]string{"Allow-Origin": ""}},
		{"request", good, "", "secret", 200, map[string]string{"Allow-Origin": good, "Expose-Headers": "X-Total"}},
		{"request of another origin", "https://app.test", "", "secret", 200, map[string]string{"Allow-Origin": ""}},
		{"error of the ingress", good, "", "wrong", 401, map[string]string{"Allow-Origin": good}},
	} {
		a := w.get("api.example", "/", func(r *http.Request) {
			r.Header.Set("Origin", c.origin)
			if c.preflight == "" {
				r.SetBasicAuth("kim", c.password)
				return
			}
			r.Method = http.MethodOptions
			r.Header.Set("Access-Control-Request-Method", c.preflight)
			r.Header.Set("Access-Control-Request-Headers", "authorization")
		})
		if a.StatusCode != c.status || !strings.Contains(a.Header.Get("Vary"), "Origin") {
			t.Errorf("%s: status %d, Vary %q", c.name, a.StatusCode, a.Header.Get("Vary"))
		}
		for name, want := range c.want {
			if got := strings.Join(a.Header.Values("Access-Control-"+name), "|"); got != want {
				t.Errorf("%s: %s is %q, want %q", c.name, name, got, want)
			}
		}
	}
}

func TestConnectionLimitCountsTheRequestsOfEachClient(t *testing.T) {
	w := newWorld(t)
	streaming := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/stream" {
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		}
	}))
	defer streaming.Close()
	w.trusted = []string{"127.0.0.1"}
	w.service("web", map[string]string{"web-1": streaming.Listener.Addr().String()})
	w.ingress("web", object.IngressSpec{ConnectionLimit: 1, Paths: []object.IngressPath{{Path: "/", Service: "web"}}})
	w.apply()
	stream, err := w.client.Get("http://" + w.plain() + "/stream")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	w.get("web.example", "/").want(t, http.StatusTooManyRequests, "concurrent")
	w.get("web.example", "/", func(r *http.Request) { r.Header.Set("X-Forwarded-For", "192.0.2.1") }).want(t, http.StatusOK, "")
	stream.Body.Close()
	waitFor(t, "room for another request", func() bool { return w.get("web.example", "/").StatusCode == http.StatusOK })
}
