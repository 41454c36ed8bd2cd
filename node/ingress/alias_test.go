package ingress

import (
	"net/http"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestPasswordCoversOtherSpellingsOfItsPath(t *testing.T) {
	w := newWorld(t)
	w.service("web", map[string]string{"web-1-0": pod(t, "web")})
	w.service("tools", map[string]string{"tools-1-0": pod(t, "tools")})
	w.ingress("shop", simple(shop, to("/", "web"), to("/admin/public", "web")))
	guarded := simple(shop, to("/admin", "web"), to("/tools", "tools"), object.IngressPath{Path: "/metrics", Match: "exact", Service: "web"})
	guarded.BasicAuth = &object.BasicAuth{Secret: "users"}
	w.ingress("admin", guarded)
	w.reads("admin", "users", map[string]string{"ann": "right"})
	w.apply()
	waitFor(t, "the passwords", func() bool { return len(w.s.Lacks()) == 0 })
	for path, want := range map[string]int{
		"/admin": 401, "/Admin/users": 401, "/admin;a/users": 401, "/metrics/": 401, "/admin/public/..;/users": 401,
		"/": 200, "/Administration": 200, "/admin/public/Logo": 200, "/metrics/help": 200, "/Tools": 200,
	} {
		if got := w.get(shop, path).StatusCode; got != want {
			t.Errorf("%s gets %d, want %d", path, got, want)
		}
		w.get(shop, path, func(r *http.Request) { r.SetBasicAuth("ann", "right") }).want(t, 200, "")
	}
}
