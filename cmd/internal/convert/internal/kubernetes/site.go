package kubernetes

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// site is the ingress for one host of an Ingress or HTTPRoute.
type site struct {
	*draft.Object
	from     *manifest
	host     string
	paths    map[string]*draft.Block
	claims   []pathClaim
	backends []id
	// guard is the place that restricts access. If open is set, the restriction is not translated.
	guard *input.Node
	open  bool
	// incomplete says that a path is missing, whose requests now go to another one.
	incomplete bool
}

func (c *converter) newSite(m *manifest, host string, several bool) *site {
	name := m.name
	if several {
		if first, _, _ := strings.Cut(strings.Trim(host, "*."), "."); first != name {
			name += "-" + cmp.Or(first, "default")
		}
	}
	s := &site{Object: c.Declare(object.KindIngress, m.namespace, name), from: m, host: strings.ToLower(host), paths: map[string]*draft.Block{}}
	s.Set("host", draft.Literal(s.host))
	if m.block == nil {
		m.block = s.Block
	}
	c.sites = append(c.sites, s)
	return s
}

// path adds a path. It returns nil if the site has it already: the first rule wins.
func (s *site) path(path string, exact bool) *draft.Block {
	if s.paths[path] != nil {
		return nil
	}
	s.paths[path] = s.Add("path", path)
	s.claims = append(s.claims, pathClaim{s.host, path, exact})
	if exact {
		s.paths[path].Set("match", draft.Text("exact"))
	}
	return s.paths[path]
}

// guardedService matches the annotations by which ingress controllers attach authentication to a service.
var guardedService = regexp.MustCompile(`konghq\.com/plugins|backend-config|getambassador|auth|oidc|jwt|middleware`)

// backend returns the name and the port of the service to which a site sends requests.
func (c *converter) backend(s *site, name, port *input.Node) (draft.Expr, draft.Expr) {
	of := id{"Service", s.from.namespace, name.Text()}
	s.backends = append(s.backends, of)
	for _, a := range c.node(of).Get("metadata", "annotations").Entries() {
		if guardedService.MatchString(a.Key) && !s.open {
			c.disable(s, a, "The annotation "+a.Key+" of the service")
		}
	}
	if target := c.services[of]; target != nil {
		return target.Ref("name"), target.port(port)
	}
	c.Check(s.Block, name, "The service %s is not in the input. Another stack has to declare it.", of.name)
	return draft.Literal(of.name), (*service)(nil).port(port)
}

// disable keeps a site from being served, because a restriction of access has no equivalent.
func (c *converter) disable(s *site, at *input.Node, what string) {
	s.guard, s.open = at, true
	s.Set("enabled", draft.False)
	c.Lost(s.Block, at, "%s may restrict access and is not translated, so the ingress is disabled. Protect the application in another way before you enable it.", what)
}

// restrictToPrivate keeps a site of an internal controller or gateway off the Internet.
func (c *converter) restrictToPrivate(s *site, at *input.Node) {
	s.guard = at
	s.Set("allow", draft.PrivateRanges)
	c.Check(s.Block, at, "%s seems to serve a private network, so only private addresses are allowed. Narrow the list to your network.", at.Peek())
}

// certificate adds TLS with the certificate of a secret.
func (c *converter) certificate(s *site, at, secret *input.Node, managed bool) *draft.Block {
	tls := s.Add("tls", "")
	name := cmp.Or(secret.Text(), s.Name+"-tls")
	of := id{"Secret", s.from.namespace, name}
	if (managed || c.namedBy("Certificate", of) != nil) && !strings.HasPrefix(s.host, "*") {
		c.Check(tls.Add("acme", ""), at, "The ingress obtains the certificate from Let's Encrypt in place of cert-manager. For another CA, set directory.")
		return tls
	}
	x := c.contents[of]
	if x == nil {
		x = c.newContent(of, at)
	}
	x.forTLS = true
	return tls.Set("secret", x.Ref("name"))
}

// placeSites writes the sites. Where the protected paths of a host are missing, another site of that host
// would send their requests to the same service without protection, so it is disabled too.
func (c *converter) placeSites() {
	type route struct {
		host    string
		service id
	}
	unprotected := map[route]*site{}
	for _, s := range c.sites {
		for _, b := range s.backends {
			if s.open || s.guard != nil && s.incomplete {
				unprotected[route{s.host, b}] = s
			}
		}
	}
	for _, s := range c.sites {
		for _, b := range s.backends {
			if other := cmp.Or(unprotected[route{s.host, b}], s); s.guard == nil && other != s {
				c.disable(s, other.guard, other.from.String()+", which has the same host and service,")
			}
		}
	}
	c.dropRivalPaths()
	for _, s := range c.sites {
		if len(s.paths) > 0 {
			c.Place(s.Object)
		} else {
			s.from.block, s.from.leftOut = nil, true
			c.Lost(nil, s.from.Node, "%s has no path for %s that can be translated.", s.from, cmp.Or(s.host, "its host"))
		}
	}
}

// pathClaim is what only one ingress can serve.
type pathClaim struct {
	host, path string
	exact      bool
}

// dropRivalPaths leaves each path to one site. Kubernetes allows several, for different controllers. Sites
// that restrict access come first.
func (c *converter) dropRivalPaths() {
	owners := map[pathClaim]*site{}
	for _, guarded := range []bool{true, false} {
		for _, s := range c.sites {
			if s.open || guarded != (s.guard != nil) {
				continue
			}
			for _, claim := range s.claims {
				if owners[claim] == nil {
					owners[claim] = s
					continue
				}
				c.Differs(nil, s.from.Node, "The path %s of %s is left out, because %s serves it for the same host.", claim.path, s.from, owners[claim].from)
				s.Remove(s.paths[claim.path])
				delete(s.paths, claim.path)
			}
		}
	}
}
