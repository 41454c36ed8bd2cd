// Package page has the cluster's web page with its server, which only browsers on this machine can
// use, and writes plans as HTML files. Packages dashboard and planview provide all texts and
// evaluations; the Go and JavaScript code here only displays them.
package page

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"embed"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/view/dashboard"
	"github.com/berthdev/berth/cmd/internal/view/timeline"
)

//go:embed files
var embedded embed.FS

// policy allows the page only its own files and connections to this server. Scripts cannot convert
// text to markup, which would need a trusted type.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// Source provides the data of the page. Its methods can be called concurrently.
type Source interface {
	// Cards calls each with all cards of a selection, and again whenever some have changed. It
	// returns when ctx ends, or with the error of each.
	Cards(ctx context.Context, selected dashboard.Selection, each func(map[string]any) error) error
	// Details calls each with the sections about an object, such as "pod/shop/web-0".
	Details(ctx context.Context, ref string, each func(dashboard.Section) error) error
	// Timeline returns the page of a workload or an ingress.
	Timeline(ctx context.Context, q timeline.Query) (timeline.Page, error)
	// Logs calls each with the lines of a log, until ctx ends or there are no more.
	Logs(ctx context.Context, q timeline.LogQuery, each func(timeline.LogEntry))
}

// Server serves the page to browsers with its token.
type Server struct {
	source Source
	token  string
	hosts  []string // valid host names in requests
	files  http.Handler
}

// New returns a server for an address such as 127.0.0.1:7480.
func New(address net.Addr, source Source) *Server {
	hosts := []string{address.String()}
	if host, port, err := net.SplitHostPort(hosts[0]); err == nil && (host == "127.0.0.1" || host == "::1") {
		hosts = append(hosts, "localhost:"+port)
	}
	files, err := fs.Sub(embedded, "files")
	if err != nil {
		panic(err) // the folder is embedded
	}
	return &Server{source: source, token: rand.Text(), hosts: hosts, files: http.FileServerFS(files)}
}

// URL returns the address to open. Browsers do not send the part after # to the server.
func (s *Server) URL() string { return "http://" + s.hosts[0] + "/#" + s.token }

// ServeHTTP answers the browser. The static files have no data of the cluster, so they only need a
// valid host name. All other requests need the token in a header that other pages cannot make a
// browser send.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	origin := r.Header.Get("Origin")
	switch {
	case !slices.Contains(s.hosts, r.Host): // a DNS name that another site directs here
		http.Error(w, "This server is not known by that name.", http.StatusMisdirectedRequest)
	case origin != "" && origin != "http://"+r.Host:
		http.Error(w, "Other pages may not read this one.", http.StatusForbidden)
	case r.Method != http.MethodGet:
		http.Error(w, "This page only reads.", http.StatusMethodNotAllowed)
	case !strings.HasPrefix(r.URL.Path, "/data/"):
		s.files.ServeHTTP(w, r)
	case subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+s.token)) != 1:
		http.Error(w, "Open the address that berth ui printed.", http.StatusUnauthorized)
	case r.URL.Path == "/data/cards":
		s.cards(w, r)
	case r.URL.Path == "/data/head":
		s.head(w, r)
	case r.URL.Path == "/data/details":
		s.details(w, r)
	case r.URL.Path == "/data/timeline":
		s.timeline(w, r)
	case r.URL.Path == "/data/logs":
		s.logs(w, r)
	default:
		http.NotFound(w, r)
	}
}
