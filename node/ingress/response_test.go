package ingress

import (
	"net/http"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestFixedResponse(t *testing.T) {
	w := newWorld(t)
	w.service("web", map[string]string{"web-1-0": pod(t, "x")})
	page := object.IngressPath{Path: "/", Response: &object.FixedResponse{
		Status: 503, Body: "<h1>Back soon</h1>", ContentType: "text/html", Headers: map[string]string{"retry-after": "600"},
	}}
	w.ingress("shop", object.IngressSpec{
		Host: "shop.example", Paths: []object.IngressPath{page, to("/admin", "web")},
		Headers: &object.HeaderRules{Response: map[string]string{"Retry-After": "1", "X-Frame-Options": "DENY"}},
	})
	w.ingress("private", object.IngressSpec{Host: "private.example", Paths: []object.IngressPath{page}, Deny: []string{"127.0.0.1"}})
	w.apply()
	for method, body := range map[string]string{"GET": page.Response.Body, "POST": page.Response.Body, "HEAD": ""} {
		got := w.get("shop.example", "/cart", func(r *http.Request) { r.Method = method })
		if got.StatusCode != http.StatusServiceUnavailable || got.body != body {
			t.Errorf("%s: got %d %q", method, got.StatusCode, got.body)
		}
		for name, want := range map[string]string{"Retry-After": "600", "Content-Type": "text/html", "X-Frame-Options": "DENY", "Cache-Control": "no-store"} {
			if value := got.Header.Get(name); value != want {
				t.Errorf("%s: %s is %q, want %q", method, name, value, want)
			}
		}
	}
	w.get("shop.example", "/admin").want(t, 200, "")
	w.get("shop.example", healthPath).want(t, 200, "ok")
	w.get("private.example", "/").want(t, 403, "")
	if sets := w.s.Traffic(); len(sets) != 1 || sets[0].Errors != 0 {
		t.Errorf("the checks of rollouts see %+v, want one set without errors", sets)
	}
}
