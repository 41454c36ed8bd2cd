package ingress

import (
	"net/http"
	urlpath "path"
	"slices"
	"strings"
)

// isGuarded reports whether an ingress refuses some visitors.
func (f *front) isGuarded() bool { return f.auth != nil || len(f.allow)+len(f.deny) > 0 }

// foldPath returns a path as the most lenient frameworks read it. Express ignores case and a final slash, and Tomcat
// ignores what follows a semicolon in a segment.
func foldPath(p string) string {
	segments := strings.Split(strings.ToLower(p), "/")
	for i := range segments {
		segments[i], _, _ = strings.Cut(segments[i], ";")
	}
	return urlpath.Clean(strings.Join(segments, "/"))
}

// guardOf returns the ingress that protects another spelling of a path at the same service, or nil. matched is the
// path's own route.
func (s *site) guardOf(p string, matched *route) *front {
	var closest *route
	for _, r := range s.guarded {
		if r.front == matched.front || !r.sharesService(matched) {
			continue
		}
		folded := foldPath(p)
		if closest == nil && matched.coversFolded(folded) {
			closest = matched
		}
		if r.coversFolded(folded) && (closest == nil || r.isNarrowerThan(closest)) {
			closest = r
		}
	}
	if closest == nil || closest == matched {
		return nil
	}
	return closest.front
}

func (r *route) coversFolded(p string) bool {
	own := foldPath(r.path)
	return p == own || !r.exact && strings.HasPrefix(p, strings.TrimSuffix(own, "/")+"/")
}

func (r *route) isNarrowerThan(other *route) bool {
	if r.exact || other.exact {
		return !other.exact
	}
	return len(r.path) > len(other.path)
}

func (r *route) sharesService(other *route) bool {
	return r.front.ref.Namespace == other.front.ref.Namespace && slices.ContainsFunc(r.backends, func(a backend) bool {
		return slices.ContainsFunc(other.backends, func(b backend) bool { return a.service == b.service })
	})
}

// passesGuard applies the protection of /admin to /Admin too. If the request fails it, it answers and returns false.
func (x *exchange) passesGuard(t *table) bool {
	site, _ := lookup(t.sites, x.host) // the request has a route
	f := site.guardOf(x.path, x.route)
	if f == nil {
		return true
	}
	return x.hasAllowedAddress(f) && x.hasRequiredScheme(t, f) && (f.auth == nil || x.authenticated(f.auth))
}

func (x *exchange) hasAllowedAddress(f *front) bool {
	if !f.allows(x.client) {
		x.answer(http.StatusForbidden, "access from this address is not allowed")
		return false
	}
	return true
}

func (x *exchange) hasRequiredScheme(t *table, f *front) bool {
	if !x.secure && x.s.redirects(t, f) {
		x.redirect("https://"+x.s.secureHost(x.r.Host, x.proxied)+x.r.URL.RequestURI(), http.StatusPermanentRedirect)
		return false
	}
	return true
}
