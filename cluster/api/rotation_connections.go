package api

import (
	"context"
	"crypto/x509"
	"net/http"
	"time"

	"github.com/berthdev/berth/cluster/api/internal/serve"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

// Certificates and trusted CAs are exchanged only when a connection is opened. The code in this file
// replaces connections as a rotation of the CA proceeds, without failing a request.

// followed is the stage of the CA that this master's identity has, and since when.
type followed struct {
	stage pki.Stage
	since time.Time
}

// followCA updates this master's identity and connections after the CA may have changed.
func (s *Server) followCA() error {
	s.following.Lock()
	defer s.following.Unlock()
	stage := s.CA.Stage()
	if last := s.followed.Load(); last != nil && last.stage == stage {
		return nil
	}
	if err := s.Identity.Follow(s.CA); err != nil {
		return object.Errorf(object.CodeInternal, object.Ref{}, "master %s cannot update its certificate: %w", s.Name, err)
	}
	s.transports.reset()
	s.followed.Store(&followed{stage, time.Now()})
	return nil
}

// reset makes later requests use new connections.
func (t *transports) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, old := range t.byID {
		old.CloseIdleConnections() // the others end when they become idle
	}
	for _, old := range t.relays {
		old.Close()
	}
	t.relays = nil
	t.byID = nil
}

// predatesStep reports whether the connection of a request was opened before the last step of a rotation.
func (s *Server) predatesStep(ctx context.Context) bool {
	last, opened := s.followed.Load(), serve.Opened(ctx)
	return !opened.IsZero() && (opened.Before(last.since) || last.stage != s.CA.Stage())
}

// replacingConnections returns a handler that closes a connection after its next response if the client
// has not seen the last step of a rotation, or has used a certificate that it has to replace.
func (s *Server) replacingConnections(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		outdated := r.TLS != nil && len(r.TLS.PeerCertificates) > 0 && s.CA.Outdated(r.TLS.PeerCertificates[0])
		if (outdated || s.predatesStep(r.Context())) && r.Header.Get("Upgrade") == "" {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// checkRetired returns an error that makes clients reconnect if the certificate of an open connection,
// which may be nil, has been retired since. The client probably has a new one by now.
func (s *Server) checkRetired(leaf *x509.Certificate) error {
	if leaf == nil || !s.CA.Retired(leaf) {
		return nil
	}
	return &object.Error{Code: object.CodeUnavailable, Message: "this connection was opened with a certificate of a CA that has been retired since", Hint: "Connect again."}
}

// pinFor returns the pin that a token must have. Tokens outlast one rotation of the CA.
func (s *Server) pinFor(token string) string {
	if t, err := pki.ParseToken(token); err == nil && s.CA.HasPin(t.CAHash) {
		return t.CAHash
	}
	return s.CA.Hash()
}
