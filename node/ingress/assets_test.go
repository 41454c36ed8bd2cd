package ingress

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// assetPod has only the files that are named after its version. It sets the header that a request names in Respond-With.
func assetPod(t *testing.T, version string) string {
	return podWith(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.Contains(r.URL.Path, version):
			w.Header().Set("Cache-Control", "public, max-age=600, immutable")
			if name, value, ok := strings.Cut(r.Header.Get("Respond-With"), ": "); ok {
				w.Header().Set(name, value)
			}
			fmt.Fprint(w, "file of ", version)
		case strings.HasPrefix(r.URL.Path, "/app/"):
			fmt.Fprint(w, "<html>a single page")
		default:
			http.NotFound(w, r)
		}
	})
}

func TestAssetsOfBothVersions(t *testing.T) {
	w := newShop(t, assetPod(t, "old"), object.IngressPath{KeepAssets: true})
	w.setPods(map[string]string{"web-old-0": assetPod(t, "old"), "web-new-0": assetPod(t, "new")})
	const visits = 10
	for _, file := range []string{"/old.js?v=1", "/new.png", "/app/old.css?v=1"} { // none of these is stored
		for range visits {
			w.get(shop, file).want(t, 200, "file of ")
		}
	}
	w.get(shop, "/absent.js").want(t, 404, "")
	waitFor(t, "the page that one version lacks fails", func() bool { return w.get(shop, "/old-page").StatusCode == http.StatusNotFound })
	waitFor(t, "no request is active", func() bool { return w.s.active() == 0 })
}

func TestAssetsOfAnExcludedVersionStayHidden(t *testing.T) {
	w := newShop(t, assetPod(t, "old"), object.IngressPath{})
	w.service("beta", map[string]string{"beta-new-0": assetPod(t, "new")})
	backends := []object.IngressBackend{{Service: "web", Weight: 1}, {Service: "beta", Header: "Beta"}}
	w.ingress("shop", simple(shop, object.IngressPath{Path: "/", KeepAssets: true, Backends: backends}))
	w.apply()
	w.get(shop, "/new.js", withHeader("Beta", "1")).want(t, 200, "file of new")
	w.awaitAssets()
	w.get(shop, "/new.js").want(t, 404, "")

	w.service("web", map[string]string{"web-a-0": assetPod(t, "old"), "web-b-0": assetPod(t, "new")})
	w.services["web"].Spec.Shares = []object.ServiceShare{{Name: "live", Weight: 1}, {Name: "preview"}}
	w.endpoints["web"].Spec.Ready[0].Share = "live"
	w.endpoints["web"].Spec.Ready[1].Share = "preview"
	w.apply()
	w.get(shop, "/new.js").want(t, 404, "")
}

func (w *world) awaitAssets() {
	waitFor(w.t, "the copies are written", func() bool { return !w.s.assets.Busy() })
}

func TestOnlyPublicAssetsOutliveTheirRelease(t *testing.T) {
	w := newShop(t, assetPod(t, "old"), object.IngressPath{KeepAssets: true})
	responds := func(header string) func(*http.Request) { return withHeader("Respond-With", header) }
	files := []struct {
		path   string
		first  func(*http.Request)
		status int
	}{
		{"/old.js", responds("X-User: 17"), 200},
		{"/old-year.css", responds("Cache-Control: public, max-age=31556952"), 200},
		{"/old-hour.css", responds("Cache-Control: public, max-age=3600"), 404},
		{"/old-private.js", responds("Cache-Control: private, max-age=600, immutable"), 404},
		{"/old-cookie.js", responds("Set-Cookie: session=1"), 404},
		{"/old-varies.js", responds("Vary: Accept-Encoding, Cookie"), 404},
		{"/old-brotli.js", responds("Content-Encoding: br"), 404},
		{"/old-login.js", withHeader("Authorization", "Bearer 1"), 404},
		{"/old-signed.js?token=1", responds(""), 404},
		{"/old-upload.png", responds(""), 404},
	}
	for _, f := range files {
		w.get(shop, f.path, f.first).want(t, 200, "file of old")
	}
	w.awaitAssets()
	w.setPods(map[string]string{"web-new-0": assetPod(t, "new")})
	for _, f := range files {
		if got := w.get(shop, f.path); got.StatusCode != f.status || got.Header.Get("X-User") != "" {
			t.Errorf("%s: got %d with %v, want %d", f.path, got.StatusCode, got.Header, f.status)
		}
	}
	w.get(shop, "/old-brotli.js", withHeader("Accept-Encoding", "gzip, br")).want(t, 200, "file of old")

	t.Log("another ingress of the same name inherits nothing")
	successor := w.ingresses["shop"].Clone().(*object.Ingress)
	successor.Created++
	w.ingresses["shop"] = successor
	w.apply()
	w.get(shop, "/old.js").want(t, 404, "")
}
