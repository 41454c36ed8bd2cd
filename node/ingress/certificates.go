package ingress

import (
	"cmp"
	"context"
	"crypto/tls"
	"slices"
	"strings"
	"time"
)

const (
	// arrivalTime is how long a handshake waits for a certificate that is on its way from the masters.
	arrivalTime  = 3 * time.Second
	arrivalCheck = 20 * time.Millisecond
)

// interim is what serves a host until the node has the certificate that its ingress names.
type interim struct {
	former   *tls.Certificate // from the masters
	previous *tls.Certificate // from the previous table, until the masters' has arrived
	expected bool             // the masters have a certificate, or another node may already redirect to one
	unknown  bool             // the masters have not examined the host yet
}

// add takes note of an ingress with a tls block.
func (i *interim) add(c *compiled) {
	status := c.ingress.Status.Certificate
	i.former = cmp.Or(i.former, c.former)
	i.expected = i.expected || status.Serial != "" || status.Former != "" || status.Plain
	i.unknown = i.unknown || status.Source == ""
}

// carryOver completes a new table with what the previous one has served. A node sees the change of an ingress before
// the masters have said what serves meanwhile, and before it has fetched any certificate.
func (s *Server) carryOver(before, after *table) {
	for _, c := range slices.Concat(after.came, after.went) {
		host := c.front.host
		if site := after.sites[host]; site != nil && (site.interim.expected || site.interim.unknown) {
			site.interim.previous = s.bestCertificate(before, host)
		}
	}
	for _, c := range after.came {
		if c.front.redirect && c.ingress.Status.Certificate.Source == "" {
			c.front.plain = s.servedPlain(before, c)
		}
	}
}

// servedPlain reports whether a table has answered plain HTTP for an ingress, or for one of its paths under another name.
func (s *Server) servedPlain(t *table, c *compiled) bool {
	return slices.ContainsFunc(c.routes, func(r *route) bool {
		was := t.route(c.front.host, r.path)
		if was == nil || s.redirects(t, was.front) {
			return false
		}
		return was.front.ref == c.ref || was.front.host == c.front.host && was.path == r.path
	})
}

// redirects reports whether plain requests for an ingress are sent to HTTPS.
func (s *Server) redirects(t *table, f *front) bool {
	if !f.redirect || !f.plain {
		return f.redirect
	}
	return isValid(t.sites[f.host].cert, f.host) || isValid(s.acme.certificate(f.host), f.host)
}

// borrows reports whether the masters let a host use the certificate of its wildcard.
func (s *site) borrows() bool { return s.acme != nil && s.acme.status.Wildcard != "" }

// certifiers returns the names of the sites whose certificates may serve a host, the preferred one first.
func (t *table) certifiers(host string) []string {
	_, domain, _ := strings.Cut(host, ".")
	wildcard := "*." + domain
	own, wider := t.sites[host], t.sites[wildcard]
	switch {
	case own == nil && wider == nil:
		return []string{""}
	case own == nil || wider == nil:
	case own.borrows():
		return []string{wildcard, host}
	case wider.acme != nil && wider.owner.Namespace != own.owner.Namespace && !wider.owner.SharesWith(own.owner.Namespace):
		return []string{host}
	}
	return []string{host, wildcard}
}

// bestCertificate returns the first valid certificate for a host, or else any, or nil.
func (s *Server) bestCertificate(t *table, host string) (fallback *tls.Certificate) {
	for _, name := range t.certifiers(host) {
		site := t.sites[name]
		if site == nil {
			continue
		}
		for _, c := range [...]*tls.Certificate{site.cert, s.acme.certificate(name), site.interim.former, site.interim.previous, s.acme.otherCertificate(name)} {
			if isValid(c, host) {
				return c
			}
			fallback = cmp.Or(fallback, c)
		}
	}
	return fallback
}

// awaitCertificate returns the certificate for a handshake, or nil.
func (s *Server) awaitCertificate(ctx context.Context, host string) *tls.Certificate {
	for deadline := time.Now().Add(arrivalTime); ; {
		t := s.table.Load()
		if c := s.bestCertificate(t, host); c != nil {
			return c
		}
		if site, ok := lookup(t.sites, host); !ok || !site.interim.expected || time.Now().After(deadline) {
			return nil
		}
		select {
		case <-time.After(arrivalCheck):
		case <-ctx.Done():
			return nil
		}
	}
}

func isValid(c *tls.Certificate, host string) bool {
	now := time.Now()
	return c != nil && now.After(c.Leaf.NotBefore) && now.Before(c.Leaf.NotAfter) && c.Leaf.VerifyHostname(host) == nil
}
