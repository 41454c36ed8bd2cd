package runtime

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	ggcr "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/runtime/registrytest"
)

// puller is a runtime for which tests pull images.
type puller struct{ *Runtime }

// wants pulls for a namespace, with a password unless that is empty, and expects a fault or none.
func (r puller) wants(t *testing.T, want container.ImageFault, namespace, ref, policy, password string) container.Image {
	t.Helper()
	p := container.Pull{Ref: ref, Namespace: namespace, Policy: policy}
	if password != "" {
		p.Logins = []container.Auth{{Username: "ci", Password: password}}
	}
	img, err := r.Pull(t.Context(), p)
	if want == "" && err != nil || want != "" && !container.IsImageFault(err, want) {
		t.Fatalf("%s pulls %s (%s): %v, want the fault %q", namespace, ref, policy, err, want)
	}
	return img
}

func TestDownloads(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	c.stallAfter = time.Second
	r := puller{open(t, c)}
	t.Cleanup(func() { r.Close() })

	t.Run("a stalled download continues where it stopped", func(t *testing.T) {
		reg := registrytest.Start(t)
		ref := reg.Push(t, "web:1", registrytest.Image(t, 250_000))
		reg.Set(registrytest.Faults{StallAfter: 100_000, Rate: 1 << 20})
		var done []int64
		var total, admitted int64
		p := container.Pull{
			Ref: ref, Policy: container.PullAlways, Admit: func(context.Context) error { admitted++; return nil },
			Progress: func(n, of int64) { done, total = append(done, n), of },
		}
		if _, err := r.Pull(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		if len(done) < 4 || !slices.IsSorted(done) || done[len(done)-1] != total || total < 250_000 {
			t.Errorf("the progress is %v of %d", done, total)
		}
		if asked := reg.Requests("/blobs/"); !slices.ContainsFunc(asked, func(x registrytest.Request) bool { return x.Range != "" && x.Range != "bytes=0-" }) {
			t.Errorf("no request asks for the rest: %v", asked)
		}
		if _, err := r.Pull(t.Context(), p); err != nil || admitted != 1 {
			t.Errorf("one download and one check of the tag were admitted %d times: %v", admitted, err)
		}
	})

	t.Run("Retry-After holds back all pulls of an account", func(t *testing.T) {
		reg := registrytest.Start(t)
		ref := reg.Push(t, "web:1", registrytest.Image(t, 100))
		reg.Set(registrytest.Faults{RetryAfter: "3600"})
		r.wants(t, container.ImageUnreachable, "a", ref, "missing", "")
		reg.Set(registrytest.Faults{Password: "one"})
		_, err := r.PullImage(t.Context(), reg.Host+"/other:1", nil, "missing")
		if asked := reg.Requests(""); len(asked) != 1 || !strings.Contains(fmt.Sprint(err), "accepts no requests until") {
			t.Errorf("%v, after %v", err, asked)
		}
		r.wants(t, "", "a", ref, "missing", "one")
	})
}

func TestRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			status int
			header string
			want   time.Duration
		}{
			{429, time.Now().Add(time.Hour).UTC().Format(http.TimeFormat), time.Hour},
			{429, "120", 2 * time.Minute}, {429, "", 10 * time.Second}, {429, "-1", 10 * time.Second}, {429, "99999999", 6 * time.Hour},
			{503, "7", 7 * time.Second}, {503, "", time.Second}, {200, "7", time.Second},
		} {
			server := &answering{status: c.status, retryAfter: c.header}
			transport := &registryTransport{next: server, limits: &rateLimits{}}
			for range c.want/time.Second + 1 {
				if resp, err := transport.RoundTrip(&http.Request{URL: &url.URL{Host: "registry.example"}}); err == nil {
					resp.Body.Close()
				}
				time.Sleep(time.Second)
			}
			if len(server.asked) != 2 || server.asked[1].Sub(server.asked[0]) != c.want {
				t.Errorf("%+v: requests at %v", c, server.asked)
			}
		}
	})
}

// answering is a transport that always gives the same answer.
type answering struct {
	status     int
	retryAfter string
	asked      []time.Time
}

func (a *answering) RoundTrip(*http.Request) (*http.Response, error) {
	a.asked = append(a.asked, time.Now())
	return &http.Response{StatusCode: a.status, Header: http.Header{"Retry-After": {a.retryAfter}}, Body: http.NoBody}, nil
}

// claimingLayer is a layer that claims the content of another one.
type claimingLayer struct {
	ggcr.Layer
	other ggcr.Layer
}

func (l claimingLayer) DiffID() (ggcr.Hash, error) { return l.other.DiffID() }

func TestPrivateImages(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	r := puller{open(t, c)}
	t.Cleanup(func() { r.Close() })
	private, public := registrytest.Start(t), registrytest.Start(t)
	layerOf := func(img ggcr.Image) ggcr.Layer {
		layers, err := img.Layers()
		if err != nil {
			t.Fatal(err)
		}
		return layers[0]
	}
	image := registrytest.Image(t, 1000)
	ref := private.Push(t, "bank/web:1", image)
	private.Set(registrytest.Faults{Password: "one", Tokens: true})
	pin := "@" + r.wants(t, "", "bank", ref, "missing", "one").Digest
	r.Close()
	r.Runtime = open(t, c)

	t.Run("the cache serves only the namespace", func(t *testing.T) {
		r.wants(t, container.ImageAbsent, "shop", public.Host+"/other"+pin, "never", "")
		for _, name := range []string{ref, ref + pin} {
			r.wants(t, container.ImageAbsent, "shop", name, "never", "")
			r.wants(t, "", "bank", name, "never", "")
			_, err := r.StartContainer(t.Context(), container.Spec{Pod: container.Pod{Namespace: "shop", Name: "p"}, Name: "c", Image: name})
			if !container.IsImageFault(err, container.ImageAbsent) {
				t.Errorf("the start of %s: %v", name, err)
			}
		}
		r.wants(t, container.ImageUnauthorized, "shop", ref, "missing", "")
		r.wants(t, container.ImageUnauthorized, "shop", ref+pin, "missing", "guess")
	})

	t.Run("naming its digests is not enough", func(t *testing.T) {
		r.wants(t, container.ImageInvalid, "shop", public.Push(t, "claim:1", registrytest.Image(t, 10, claimingLayer{layerOf(randomImage(t)), layerOf(image)})), "missing", "")

		// These registries have the manifests, but withhold the private layer or everything.
		layer, _ := layerOf(image).Digest()
		public.Push(t, "copy:1", image)
		public.Push(t, "child:1", registrytest.Image(t, 10, layerOf(image)))
		public.Push(t, "index:1", mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: image}))
		for _, withheld := range []string{layer.Hex, "/"} {
			hollow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				if req.Method == http.MethodGet && strings.Contains(req.URL.Path, withheld) {
					http.NotFound(w, req)
					return
				}
				httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: public.Host}).ServeHTTP(w, req)
			}))
			t.Cleanup(hollow.Close)
			for _, name := range []string{"/copy:1", "/child:1", "/index:1"} {
				r.wants(t, container.ImageNotFound, "shop", hollow.Listener.Addr().String()+name, "missing", "")
			}
		}
	})

	t.Run("another login for the repository downloads nothing", func(t *testing.T) {
		before := len(private.Requests("/blobs/"))
		r.wants(t, "", "audit", ref, "missing", "one")
		if n := len(private.Requests("/blobs/")) - before; n != 0 {
			t.Errorf("%d requests for blobs", n)
		}
		r.wants(t, "", "bank", ref, "never", "")
	})

	t.Run("a public image may share its layers", func(t *testing.T) {
		r.wants(t, "", "shop", public.Host+"/child:1", "missing", "")
		r.wants(t, container.ImageAbsent, "shop", ref+pin, "never", "")
	})

	t.Run("a login does not take a public image from others", func(t *testing.T) {
		r.wants(t, "", "shop", public.Host+"/copy:1", "missing", "")
		r.wants(t, "", "bank", ref, "always", "one")
		r.wants(t, "", "blog", public.Host+"/copy:1"+pin, "never", "")
	})
}
