package runtime

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/runtime/runtimetest"
)

func TestNamespacesShareNoPulledTags(t *testing.T) {
	r := puller{open(t, testConfig(t))}
	t.Cleanup(func() { r.Close() })
	host, _ := testRegistry(t)
	tag := host + "/shop/web:1"
	means := func(when, namespace, policy, want string) {
		t.Helper()
		if got := r.wants(t, "", namespace, tag, policy, ""); got.Digest != want || got.Name != tag {
			t.Errorf("%s, %s gets %+v, want %s", when, namespace, got, want)
		}
	}
	first, second := push(t, tag), push(t, tag)
	pinned := r.wants(t, "", "team", tag+"@"+first, "missing", "")
	means("after a team has pinned an old digest", "a", "missing", second)

	ctx := r.ns(t.Context())
	old, err := r.client.GetImage(ctx, pinned.Name)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.name(ctx, tag, old.Target()); err != nil {
		t.Fatal(err)
	}
	third := push(t, tag)
	means("after an earlier release has tagged that digest", "b", "missing", third)
	means("after another namespace has pulled a newer image", "a", "never", second)
	list, err := r.ListImages(ctx)
	if err != nil || len(list) != 3 {
		t.Fatal(list, err)
	}
	for _, img := range list {
		if img.Name != tag || !img.Pulled {
			t.Errorf("the list has %+v", img)
		}
	}

	if _, err := r.ImportImage(ctx, bytes.NewReader(runtimetest.Archive(t, tag))); err != nil {
		t.Fatal(err)
	}
	imported := r.wants(t, "", "", tag, "never", "").Digest
	means("after an import", "team", "always", third)
	means("after a team has pulled the imported tag", "a", "missing", imported)
}

func TestPullErrorsHaveNoSignedURLs(t *testing.T) {
	r := open(t, testConfig(t))
	t.Cleanup(func() { r.Close() })
	host, _ := testRegistry(t)
	push(t, host+"/shop/web:1")
	registry := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: host})
	for _, location := range []string{"/denied?X-Amz-Signature=hush", "/cut?s=hush", "/cut/hush/blob", "/%zz?s=hush", "/loop/blobs/a?s=hush", "?s=hush"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			switch {
			case req.URL.Path == "/denied":
				http.Error(w, req.URL.RawQuery, http.StatusForbidden)
			case strings.HasPrefix(req.URL.Path, "/cut"):
				panic(http.ErrAbortHandler)
			case strings.Contains(req.URL.Path, "/blobs/"):
				w.Header().Set("Location", location)
				w.WriteHeader(http.StatusTemporaryRedirect)
			default:
				registry.ServeHTTP(w, req)
			}
		}))
		_, err := r.PullImage(t.Context(), server.Listener.Addr().String()+"/shop/web:1", nil, container.PullMissing)
		server.Close()
		if text := fmt.Sprint(err); strings.Contains(text, "hush") || !strings.Contains(text, server.URL) && !strings.Contains(text, "10 redirects") {
			t.Errorf("%s: %s", location, text)
		}
	}
}
