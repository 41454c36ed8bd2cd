package ingress

import (
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"net/url"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// site has everything that is served for one host, by one or more ingresses.
type site struct {
	exact, prefix map[string]*route
	cert          *tls.Certificate
	acme          *acmeSite
	interim       interim
	owner         *object.Ingress // that provides the certificate, or else the first one
	guarded       []*route        // of the ingresses that refuse some visitors
	lacks         []string
}

// route returns the best matching path: the exact one, or else the longest prefix that ends at a
// slash. path must be cleaned.
func (s *site) route(path string) *route {
	if r := s.exact[path]; r != nil {
		return r
	}
	for p := path; ; {
		if r := s.prefix[p]; r != nil {
			return r
		}
		i := strings.LastIndexByte(p, '/')
		if i <= 0 {
			return s.prefix["/"]
		}
		p = p[:i]
	}
}

// lookup returns the entry of a host: by its name, or by the wildcard for its domain, or the
// default ("").
func lookup[T any](hosts map[string]T, host string) (T, bool) {
	if v, ok := hosts[host]; ok && host != "" {
		return v, true
	}
	if i := strings.IndexByte(host, '.'); i > 0 {
		if v, ok := hosts["*"+host[i:]]; ok {
			return v, true
		}
	}
	v, ok := hosts[""]
	return v, ok
}

// cleanHost returns the host of a request as configurations write it: in lower case, without the
// port and the final dot.
func cleanHost(h string) string {
	if i := strings.LastIndexByte(h, ':'); i >= 0 && !strings.HasSuffix(h, "]") {
		h = h[:i]
	}
	return strings.ToLower(strings.TrimSuffix(h, "."))
}

// cleanPath returns the decoded path of a request with repeated slashes merged, so that //admin is
// handled like /admin and needs its password. It refuses paths with . and .., which services
// interpret differently and clients resolve before they send a request.
func cleanPath(p string) (string, bool) {
	if p == "" || p[0] != '/' {
		return "", false
	}
	if !strings.Contains(p, "//") && !strings.Contains(p, "/.") {
		return p, true
	}
	var b strings.Builder
	b.Grow(len(p))
	for segment := range strings.SplitSeq(p[1:], "/") {
		if segment == "." || segment == ".." {
			return "", false
		}
		if segment != "" {
			b.WriteByte('/')
			b.WriteString(segment)
		}
	}
	if strings.HasSuffix(p, "/") {
		b.WriteByte('/')
	}
	return b.String(), true
}

// outward returns the path for the service: decoded and, if that is ambiguous because of escaped
// slashes, also escaped. path is the cleaned path of u.
func (r *route) outward(u *url.URL, path string) (decoded, escaped string) {
	base := r.rewrite
	if r.strip {
		base = "/"
	}
	if base == "" {
		return u.Path, u.RawPath
	}
	prefix := r.path
	if prefix == "/" && !r.exact {
		prefix = ""
	}
	if rest, ok := behind(u.EscapedPath(), prefix); ok {
		escaped = join((&url.URL{Path: base}).EscapedPath(), rest)
		if decoded, err := url.PathUnescape(escaped); err == nil {
			return decoded, escaped
		}
	}
	return join(base, path[len(prefix):]), "" // the slash after the prefix was escaped
}

// completeEscapes escapes the bytes that a client should have escaped. A URL ignores a raw path with any of them, and
// would then turn %2F into a slash.
func completeEscapes(raw string) string {
	var out []byte
	for _, c := range []byte(raw) {
		if c <= ' ' || c > '~' || strings.IndexByte("\"#<>\\^`{|}", c) >= 0 {
			out = fmt.Appendf(out, "%%%02X", c)
		} else {
			out = append(out, c)
		}
	}
	return string(out)
}

// behind returns the part after a clean prefix in an escaped path, unchanged: services distinguish
// a/b from a%2Fb, and have whole URLs in their paths.
func behind(raw, prefix string) (rest string, ok bool) {
	matched := 0
	for i := 0; i < len(raw); {
		c, n := raw[i], 1
		if c == '%' {
			b, err := hex.DecodeString(raw[i+1 : min(i+3, len(raw))])
			if err != nil || len(b) != 1 {
				return "", false
			}
			c, n = b[0], 3
		}
		switch {
		case matched == len(prefix):
			return raw[i:], raw[i] == '/'
		case c == prefix[matched]:
			matched++
		case c != '/' || matched == 0 || prefix[matched-1] != '/': // repeated slashes count as one
			return "", false
		}
		i += n
	}
	return "", matched == len(prefix)
}

// join appends the rest of a path to a base.
func join(base, rest string) string {
	if rest == "" {
		return base
	}
	return strings.TrimSuffix(base, "/") + rest
}
