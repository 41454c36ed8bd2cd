package kubernetes

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// annotations are those of an Ingress, which configure its controller.
type annotations struct {
	all *input.Node
	// unknown has those that no translation has read. They are reported for each host.
	unknown []*input.Node
}

func newAnnotations(m *manifest) *annotations {
	return &annotations{all: m.Get("metadata", "annotations")}
}

// get returns an annotation of ingress-nginx. Older charts write it without "nginx.".
func (a *annotations) get(name string) *input.Node {
	old, current := a.all.Get("ingress.kubernetes.io/"+name), a.all.Get("nginx.ingress.kubernetes.io/"+name)
	if current != nil {
		old.Done()
	}
	return cmp.Or(current, old)
}

func commaList(n *input.Node) []string {
	return strings.FieldsFunc(n.Text(), func(r rune) bool { return r == ',' || r == ' ' || r == '\n' })
}

// managedCertificate reports whether cert-manager issues the certificate.
func (a *annotations) managedCertificate() bool {
	issuer := a.all.Get("cert-manager.io/cluster-issuer").Text() + a.all.Get("cert-manager.io/issuer").Text()
	return a.all.Get("kubernetes.io/tls-acme").True() || issuer != ""
}

var nginxSize = regexp.MustCompile(`^(?i)(\d{1,9})([kmg]?)$`)

// siteAnnotations translates the annotations that apply to a whole host.
func (c *converter) siteAnnotations(s *site, a *annotations) {
	for _, list := range [][2]string{{"whitelist-source-range", "allow"}, {"allowlist-source-range", "allow"}, {"denylist-source-range", "deny"}} {
		if n := a.get(list[0]); n != nil {
			s.guard = n
			s.Set(list[1], draft.Strings(commaList(n)))
		}
	}
	if n := a.get("proxy-body-size"); nginxSize.MatchString(n.Peek()) {
		m := nginxSize.FindStringSubmatch(strings.ToLower(n.Text()))
		if size, _ := strconv.ParseInt(m[1], 10, 64); size > 0 {
			s.Set("body_limit", draft.Bytes(size*map[string]int64{"": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30}[m[2]]))
		}
	}
	s.SetInt("connection_limit", a.get("limit-connections").IntOr(0), 0)
	perSecond, perMinute, burst := a.get("limit-rps"), a.get("limit-rpm"), a.get("limit-burst-multiplier").IntOr(5)
	if rate := cmp.Or(perSecond, perMinute).IntOr(0); rate > 0 {
		b := s.Add("rate_limit", "").Set("requests", draft.Int(rate)).Set("burst", draft.Int(rate*burst))
		if perSecond == nil {
			b.Set("per", draft.Text("1m"))
		}
	}
	if a.get("enable-cors").True() {
		a.cors(s.Add("cors", ""))
	}
	if kind := a.get("auth-type"); kind.Peek() == "basic" && c.basicAuth(s, a) {
		s.guard = kind
		kind.Done()
	}
}

// cors writes the settings of ingress-nginx, with its defaults.
func (a *annotations) cors(b *draft.Block) {
	list := func(name, defaults string) []string {
		if n := a.get(name); n != nil {
			return commaList(n)
		}
		return strings.Fields(defaults)
	}
	origins := list("cors-allow-origin", "*")
	b.Set("origins", draft.Strings(origins)).Set("methods", draft.Strings(list("cors-allow-methods", "GET PUT POST DELETE PATCH OPTIONS")))
	b.Set("headers", draft.Strings(list("cors-allow-headers", "DNT Keep-Alive User-Agent X-Requested-With If-Modified-Since Cache-Control Content-Type Range Authorization")))
	b.Set("expose", draft.Strings(list("cors-expose-headers", "")))
	// Browsers send no credentials to the origin "*", whatever the server allows.
	b.SetIf("credentials", !a.get("cors-allow-credentials").False() && !slices.Contains(origins, "*"))
	b.Set("max_age", seconds(a.get("cors-max-age").IntOr(0), 0))
}

// basicAuth translates basic authentication if the input has the users, with hashes that Berth can verify.
func (c *converter) basicAuth(s *site, a *annotations) bool {
	x := c.contents[id{"Secret", s.from.namespace, a.get("auth-secret").Peek()}]
	if x == nil || a.get("auth-secret-type").Peek() == "auth-map" {
		return false
	}
	users, ok := c.Users(s.Object, strings.Fields(string(x.values["auth"])))
	if ok {
		a.get("auth-secret").Done()
		a.get("auth-secret-type").Done()
		s.Add("basic_auth", "").Set("secret", users).Set("realm", draft.Literal(a.get("auth-realm").Text()))
	}
	return ok
}

var backendProtocols = map[string]draft.Text{"HTTPS": "https", "GRPC": "h2c", "GRPCS": "https"}

// path translates the annotations that apply to each path.
func (a *annotations) path(b *draft.Block) {
	if n := a.get("backend-protocol"); n.OneOf("HTTP", "HTTPS", "GRPC", "GRPCS") {
		b.Set("protocol", backendProtocols[n.Peek()])
	}
	b.Set("timeout", seconds(positive(a.get("proxy-read-timeout"), 60), 60))
	b.Set("connect_timeout", seconds(positive(a.get("proxy-connect-timeout"), 2), 2))
	if a.get("affinity").OneOf("cookie") {
		ttl := cmp.Or(a.get("session-cookie-max-age").IntOr(0), a.get("session-cookie-expires").IntOr(0))
		a.get("session-cookie-expires").Done()
		b.Add("sticky", "").Set("cookie", draft.Literal(a.get("session-cookie-name").Text())).Set("ttl", seconds(ttl, 0))
	}
}

var (
	// tuning matches the settings of controllers that do not change which requests succeed in Berth.
	tuning = regexp.MustCompile(`/(proxy-(send-timeout|buffer.*|busy-buffers-size|request-buffering|http-version|max-temp-file-size)|client-body-buffer-size|use-regex|service-upstream|enable-access-log|(force-)?ssl-redirect|websocket-services|router\.(entrypoints|tls|priority))$|^(acme\.)?cert-manager\.io/|^kubernetes\.io/tls-acme$`)
	// ofController matches the annotations of ingress controllers.
	ofController = regexp.MustCompile(`ingress|nginx|traefik|haproxy|konghq|projectcontour|apisix|pomerium|skipper|appgw|networking\.gke\.io|istio`)
	// restricting matches the annotations that may keep clients out.
	restricting = regexp.MustCompile(`(?i)auth|oidc|jwt|sso|allow|white-?list|black-?list|deny|block|snippet|middleware|plugin|filter|polic|waf|security|verify|inbound|cidr|tls\.options|scheme|satisfy|conditions|canary`)
)

// otherAnnotations reports the annotations of controllers that have not been translated.
func (c *converter) otherAnnotations(s *site, a *annotations) {
	for _, n := range a.all.Entries() {
		switch {
		case n.IsRead() || toolAnnotation.MatchString(n.Key) || n.Key == "kubernetes.io/ingress.class":
		case tuning.MatchString(n.Key):
			n.Done()
		case ofController.MatchString(n.Key) || restricting.MatchString(n.Key):
			a.unknown = append(a.unknown, n)
		}
	}
	for _, n := range a.unknown {
		switch {
		case strings.HasSuffix(n.Key, "router.middlewares") && c.middlewares(s, n):
		case restricting.MatchString(n.Key) && n.Peek() != "internet-facing":
			c.disable(s, n, n.Key)
		default:
			c.Lost(s.Block, n, "The annotation %s is not translated.", n.Key)
		}
	}
}

// middlewares translates Traefik's middlewares, and reports whether it could translate all of them.
func (c *converter) middlewares(s *site, annotation *input.Node) bool {
	for _, ref := range commaList(annotation) {
		name := strings.TrimPrefix(strings.TrimSuffix(ref, "@kubernetescrd"), s.from.namespace+"-")
		m := c.byID[id{"Middleware", s.from.namespace, name}]
		if m == nil || len(m.Get("spec").Entries()) != 1 {
			return false
		}
		switch n := m.Get("spec").Entries()[0]; {
		case n.Key == "redirectScheme" && n.Get("scheme").Peek() == "https": // the default of a tls block
		case n.Key == "compress":
			s.Set("gzip", draft.True)
		case (n.Key == "ipAllowList" || n.Key == "ipWhiteList") && n.Get("sourceRange") != nil:
			s.guard = annotation
			s.Set("allow", draft.Strings(n.Get("sourceRange").Texts()))
		case n.Key == "stripPrefix":
			for _, prefix := range n.Get("prefixes").Texts() {
				if b := s.paths[strings.TrimSuffix(prefix, "/")]; b != nil {
					b.Set("strip_prefix", draft.True)
				}
			}
		default:
			return false
		}
		m.merged = true
	}
	return true
}
