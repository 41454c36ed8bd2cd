package kubernetes

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// ingress translates an Ingress to one site for each of its hosts.
func (c *converter) ingress(m *manifest) {
	spec := m.Get("spec")
	var hosts []string
	rules := map[string][]*input.Node{}
	fallback := cmp.Or(spec.Get("defaultBackend"), spec.Get("backend"))
	for _, rule := range spec.Get("rules").Items() {
		host := rule.Get("host").Text()
		if _, seen := rules[host]; !seen {
			hosts = append(hosts, host)
		}
		rules[host] = append(rules[host], rule.Get("http", "paths").Items()...)
	}
	if len(hosts) == 0 {
		hosts = []string{""}
	}
	a := newAnnotations(m)
	for _, host := range hosts {
		s := c.newSite(m, host, len(hosts) > 1)
		class := cmp.Or(spec.Get("ingressClassName"), a.all.Get("kubernetes.io/ingress.class"))
		switch entry := a.all.Get("traefik.ingress.kubernetes.io/router.entrypoints"); {
		case draft.IsPrivate(class.Text()), class.Peek() == "alb" && a.all.Get("alb.ingress.kubernetes.io/scheme").Peek() != "internet-facing": // AWS's default is internal
			c.restrictToPrivate(s, class)
		case draft.IsPrivate(entry.Peek()):
			c.restrictToPrivate(s, entry)
		case !publicClass.MatchString(class.Peek()):
			c.disable(s, class, "The ingress class, which is not known to be public,")
		case !publicEntryPoint.MatchString(entry.Peek()):
			c.disable(s, entry, "The entry point, which is not known to be public,")
		}
		c.siteAnnotations(s, a)
		c.ingressTLS(s, spec.Get("tls"), a)
		for _, n := range rules[host] {
			c.ingressPath(s, n, a)
		}
		if fallback != nil {
			if b := s.path("/", false); b != nil {
				c.forward(s, b, fallback, a)
			}
			fallback.Done()
		}
		if host == "" && s.paths["/"] != nil {
			c.published[publicPort{"tcp", 80}] = true
		}
		c.otherAnnotations(s, a)
	}
	m.Get("metadata", "annotations").Ignore("kubernetes.io/ingress.class")
}

// These match the names that controllers have in their default, public installations.
var (
	publicClass      = regexp.MustCompile(`^(|(ingress-)?nginx|traefik|haproxy|contour|kong|istio|cilium|gce|alb|openshift-default)$|(^|-)(public|external)($|-)`)
	publicEntryPoint = regexp.MustCompile(`^$|(^|,)\s*(web|websecure|https?)\s*($|,)`)
)

func (c *converter) ingressTLS(s *site, list *input.Node, a *annotations) {
	for _, n := range list.Items() {
		hosts := n.Get("hosts").Texts()
		_, domain, _ := strings.Cut(s.host, ".")
		if s.host == "" || len(hosts) > 0 && !slices.Contains(hosts, s.host) && !slices.Contains(hosts, "*."+domain) {
			continue
		}
		tls := c.certificate(s, n, n.Get("secretName"), a.managedCertificate())
		if forced := a.get("force-ssl-redirect").True(); a.get("ssl-redirect").False() && !forced {
			tls.Set("redirect", draft.False)
		}
		return
	}
}

// capturedRest matches the regular expressions by which a path captures the rest of the URL.
var capturedRest = regexp.MustCompile(`^([^()*+?$|\[\\]*?)(?:(\(/\|\$\))|/\??|\(/\)\?)?\(\.[*+]\)$`)

func (c *converter) ingressPath(s *site, n *input.Node, a *annotations) {
	path, target := cmp.Or(n.Get("path").Text(), "/"), a.get("rewrite-target")
	exact := n.Get("pathType").Text() == "Exact"
	rewrite, rewrites := "", false
	if m := capturedRest.FindStringSubmatch(path); m != nil {
		rest := "$1"
		if m[2] != "" || strings.Contains(path, "(/)?") {
			rest = "$2"
		}
		path = cmp.Or(m[1], "/")
		rewrite, rewrites = strings.CutSuffix(target.Peek(), rest)
	} else {
		path = strings.TrimSuffix(strings.TrimSuffix(path, "*"), ".")
		rewrite, rewrites = target.Peek(), target.Peek() == "/" && path == "/" // charts often have this, and mean no rewrite
	}
	if len(path) > 1 && !exact {
		path = strings.TrimSuffix(path, "/")
	}
	backend := n.Get("backend")
	if !strings.HasPrefix(path, "/") || strings.ContainsAny(path, `()*+?$|[\`) || backendName(backend) == nil {
		s.incomplete, s.backends = true, append(s.backends, id{"Service", s.from.namespace, backendName(backend).Peek()})
		c.Lost(s.Block, n, "The path is left out: Berth matches prefixes, not regular expressions, and sends requests only to services.")
		return
	}
	b := s.path(path, exact)
	if b == nil {
		c.Lost(s.Block, n, "The path is left out, because the host has another rule for it.")
		return
	}
	c.forward(s, b, backend, a)
	switch rewrite = strings.TrimSuffix(rewrite, "/"); {
	case target == nil:
	case !rewrites || strings.Contains(rewrite, "$"):
		c.Lost(b, target, "The rewrite is not translated: Berth can only replace the matched prefix, with strip_prefix or rewrite.")
	case rewrite != "":
		b.Set("rewrite", draft.Literal(rewrite))
	default:
		b.SetIf("strip_prefix", path != "/")
	}
	target.Done()
}

func backendName(backend *input.Node) *input.Node {
	return cmp.Or(backend.Get("service", "name"), backend.Get("serviceName"))
}

// forward sends the requests of a path to the backend of an Ingress.
func (c *converter) forward(s *site, b *draft.Block, backend *input.Node, a *annotations) {
	port := backend.Get("service", "port")
	name, ref := c.backend(s, cmp.Or(backendName(backend), backend), cmp.Or(port.Get("name"), port.Get("number"), backend.Get("servicePort")))
	a.path(b.Set("service", name).Set("port", ref))
}
