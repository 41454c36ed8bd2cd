package registrytest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Faults say how the proxy treats requests. The zero value passes them on.
type Faults struct {
	Down       bool   // close every connection without an answer
	RetryAfter string // answer with status 429 and this header
	// Password is demanded for all requests, with any user name. Setting another one expires it.
	Password string
	// Tokens makes clients get a bearer token first, as public registries do even without a Password. Otherwise the proxy
	// uses basic authentication.
	Tokens bool
	// StallAfter stops each response after this many bytes, until the faults change.
	StallAfter int
	// Rate limits each response to this many bytes a second.
	Rate int
}

// Request is a request that has reached the proxy.
type Request struct {
	Method, Path, Range string
	Password            string // empty for an anonymous request
}

// Set replaces the faults, also for responses that are being sent.
func (r *Registry) Set(f Faults) {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.changed)
	r.faults, r.changed = f, make(chan struct{})
}

// Requests returns the requests so far whose paths contain a text.
func (r *Registry) Requests(path string) []Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.requests), func(x Request) bool { return !strings.Contains(x.Path, path) })
}

func (r *Registry) current() (Faults, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.faults, r.changed
}

func (r *Registry) serve(w http.ResponseWriter, req *http.Request) {
	password, hasToken := strings.CutPrefix(req.Header.Get("Authorization"), "Bearer for-")
	if !hasToken {
		_, password, _ = req.BasicAuth()
	}
	wantsToken := req.URL.Path == "/token"
	if wantsToken {
		password = cmp.Or(password, req.PostFormValue("password"))
	}
	r.mu.Lock()
	r.requests = append(r.requests, Request{req.Method, req.URL.Path, req.Header.Get("Range"), password})
	f := r.faults
	r.mu.Unlock()
	switch {
	case f.Down:
		panic(http.ErrAbortHandler)
	case f.RetryAfter != "":
		w.Header().Set("Retry-After", f.RetryAfter)
		w.WriteHeader(http.StatusTooManyRequests)
	case wantsToken && password == f.Password:
		_ = json.NewEncoder(w).Encode(map[string]string{"token": "for-" + password, "access_token": "for-" + password})
	case f.Tokens && (!hasToken || password != f.Password):
		w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="http://%s/token",service="test"`, r.Host))
		w.WriteHeader(http.StatusUnauthorized)
	case password != f.Password:
		w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
	default:
		proxy := httputil.ReverseProxy{
			Transport: r.backend, FlushInterval: -1, ErrorLog: log.New(io.Discard, "", 0),
			Rewrite: func(p *httputil.ProxyRequest) { p.SetURL(&url.URL{Scheme: "http", Host: r.Host}) },
			ModifyResponse: func(resp *http.Response) error {
				resp.Body = &slowBody{ReadCloser: resp.Body, r: r, gone: req.Context().Done()}
				return nil
			},
		}
		proxy.ServeHTTP(w, req)
	}
}

// slowBody applies StallAfter and Rate to a response.
type slowBody struct {
	io.ReadCloser
	r    *Registry
	gone <-chan struct{} // closed when the client has left
	sent int
}

func (b *slowBody) Read(p []byte) (int, error) {
	f, changed := b.r.current()
	var resume <-chan time.Time
	if f.StallAfter > 0 {
		p = p[:min(len(p), max(0, f.StallAfter-b.sent))]
	}
	if f.Rate > 0 && len(p) > 0 {
		p, resume = p[:min(len(p), max(1, f.Rate/20))], time.After(time.Second/20)
	}
	if f.Rate > 0 || len(p) == 0 {
		select {
		case <-b.gone:
			return 0, io.ErrClosedPipe
		case <-changed:
			return 0, nil
		case <-resume:
		}
	}
	n, err := b.ReadCloser.Read(p)
	b.sent += n
	return n, err
}
