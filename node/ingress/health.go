package ingress

import (
	"fmt"
	"net/http"
)

// healthPath is where load balancers check a node, with any host name and method.
const healthPath = "/.well-known/berth/health"

// serveHealth answers a health check. The path is public, so the answer gives no reason.
func (s *Server) serveHealth(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	if s.accepting.Err() != nil {
		w.Header().Set("Connection", "close")
	}
	if s.cfg.Healthy != nil && !s.cfg.Healthy(r.Context()) {
		http.Error(w, "unavailable", http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

// Serving reports whether the node is an ingress node and listens for requests.
func (r *Role) Serving() bool {
	s := r.current()
	if s == nil {
		return false
	}
	plain, secure := s.Addresses()
	return len(plain)+len(secure) > 0
}
