package registries

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const digest = "sha256:d4735e3a265e16eee03f59718b9b5d03019c07d8b6c51f90da3a666eec13ab35"

func TestDigests(t *testing.T) {
	home := noLogins(t)
	server := func(private bool) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if name, password, _ := r.BasicAuth(); private && (name != "ann" || password != "let me in") {
				w.Header().Set("WWW-Authenticate", `Basic realm="images"`)
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			switch {
			case strings.HasSuffix(r.URL.Path, "/manifests/1"):
				w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
				w.Header().Set("Docker-Content-Digest", digest)
				w.Header().Set("Content-Length", "100")
			case strings.HasSuffix(r.URL.Path, "/manifests/broken"):
				w.WriteHeader(http.StatusInternalServerError)
			case strings.HasSuffix(r.URL.Path, "/manifests/limited"):
				w.WriteHeader(http.StatusTooManyRequests)
			default:
				http.NotFound(w, r)
			}
		}))
		t.Cleanup(s.Close)
		return strings.TrimPrefix(s.URL, "http://")
	}
	open, known, unknown, expired := server(false), server(true), server(true), server(true)
	auth := base64.StdEncoding.EncodeToString([]byte("ann:let me in"))
	if err := os.WriteFile(filepath.Join(home, "config.json"), fmt.Appendf(nil, `{"auths": {"http://%s/v2/": {"auth": %q}, "elsewhere": {"auth": "?"},
		%q: {"username": "ann", "password": "old"}}}`, known, auth, expired), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		image string
		want  Answer
	}{
		{open + "/shop/web:1", Answer{Digest: digest}},
		{open + "/shop/web:2", Answer{Gone: true, Why: "has no such image"}},
		{open + "/shop/web:broken", Answer{Why: "answered with status 500"}},
		{open + "/shop/web:limited", Answer{Why: "rate limit"}},
		{open + "/shop/web:1@" + digest, Answer{Gone: true, Why: "has no such image"}},
		{expired + "/shop/web:1", Answer{Why: "refused the credentials of the user ann"}},
		{known + "/shop/web:1", Answer{Digest: digest}},
		{unknown + "/shop/web:1", Answer{Why: "requires credentials"}},
		{"127.0.0.1:1/shop/web:1", Answer{Why: "cannot be reached"}},
		{"Not An Image", Answer{Why: "not a valid image reference"}},
	} {
		got := Ask(context.Background(), time.Hour, []string{x.image}, nil)[x.image]
		if got.Digest != x.want.Digest || got.Gone != x.want.Gone || (got.Why == "") != (x.want.Why == "") || !strings.Contains(got.Why, x.want.Why) {
			t.Errorf("%s: %+v, want %+v", x.image, got, x.want)
		}
	}
}

// TestNoRequestsAfterTheContextHasEnded: a plan that is interrupted says nothing of the image.
func TestNoRequestsAfterTheContextHasEnded(t *testing.T) {
	asked := 0
	s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked++ }))
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	image := strings.TrimPrefix(s.URL, "http://") + "/web:1"
	if got := Ask(ctx, time.Hour, []string{image}, nil)[image]; got.Digest != "" || got.Gone || asked != 0 {
		t.Errorf("%+v after %d requests", got, asked)
	}
}

// registryFunc is a registry without a network. It returns the status of a request.
type registryFunc func(*http.Request) (int, error)

func (f registryFunc) RoundTrip(r *http.Request) (*http.Response, error) {
	status, err := f(r)
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Request: r, Body: http.NoBody, ContentLength: 100, Header: http.Header{
		"Content-Type": {"application/vnd.oci.image.index.v1+json"}, "Docker-Content-Digest": {digest}, "Www-Authenticate": {`Basic realm="images"`},
	}}, nil
}

func TestTimeLimitIsForEachRequest(t *testing.T) {
	noLogins(t)
	var images []string
	for i := range 40 {
		images = append(images, fmt.Sprintf("localhost/web:%d", i))
	}
	for _, c := range []struct {
		delay, total time.Duration
		want         Answer
	}{
		{2 * time.Second, 10 * time.Second, Answer{Digest: digest}},
		{time.Hour, 3 * time.Second, Answer{Why: "the registry localhost cannot be reached"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			slow := registryFunc(func(r *http.Request) (int, error) {
				select {
				case <-time.After(c.delay):
					return http.StatusOK, nil
				case <-r.Context().Done():
					return 0, r.Context().Err()
				}
			})
			start := time.Now()
			answers := newAsker(slow, 3*time.Second).ask(t.Context(), images, nil)
			for _, image := range images {
				if !reflect.DeepEqual(answers[image], c.want) {
					t.Fatalf("%s with a delay of %s: %+v", image, c.delay, answers[image])
				}
			}
			if took := time.Since(start); took != c.total {
				t.Errorf("with a delay of %s, the lookups took %s instead of %s", c.delay, took, c.total)
			}
		})
	}
}

func TestHelperMayTakeLongerThanARequest(t *testing.T) {
	helpers(t)
	write(t, filepath.Join(noLogins(t), "config.json"), `{"credsStore": "good"}`, 0o600)
	private := registryFunc(func(r *http.Request) (int, error) {
		if _, password, _ := r.BasicAuth(); password != "of the helper" {
			return http.StatusUnauthorized, nil
		}
		return http.StatusOK, nil
	})
	const image = "own.example/web:1"
	if got := newAsker(private, time.Nanosecond).ask(t.Context(), []string{image}, nil)[image]; got.Digest != digest {
		t.Errorf("%+v", got)
	}
}

func TestBuiltImagesAreNotLookedUp(t *testing.T) {
	noLogins(t)
	unexpected := registryFunc(func(r *http.Request) (int, error) {
		t.Errorf("a request for %s", r.URL)
		return http.StatusNotFound, nil
	})
	newAsker(unexpected, time.Hour).ask(t.Context(), []string{"berth.invalid/web:src-1"}, nil)
}
