package kubernetes

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// route translates an HTTPRoute of the Gateway API to one site for each of its hosts.
func (c *converter) route(m *manifest) {
	spec := m.Get("spec")
	hosts := spec.Get("hostnames").Texts()
	if len(hosts) == 0 {
		hosts = []string{""}
	}
	if rules := spec.Get("rules").Items(); len(rules) == 1 && redirectsToHTTPS(rules[0]) {
		m.leftOut = true
		c.Info(nil, m.Node, "%s is left out: an ingress with a tls block redirects to HTTPS by itself.", m)
		return
	}
	if parents := spec.Get("parentRefs").Items(); len(parents) > 0 && !slices.ContainsFunc(parents, func(p *input.Node) bool { return p.Get("kind").Peek() != "Service" }) {
		m.leftOut = true
		c.Lost(nil, m.Node, "%s is not translated: it routes requests inside a service mesh.", m)
		return
	}
	for _, host := range hosts {
		s := c.newSite(m, host, len(hosts) > 1)
		c.gateways(s, spec.Get("parentRefs"))
		for _, rule := range spec.Get("rules").Items() {
			c.routeRule(s, rule)
		}
		if host == "" && s.paths["/"] != nil {
			c.published[publicPort{"tcp", 80}] = true
		}
	}
}

func redirectsToHTTPS(rule *input.Node) bool {
	filters := rule.Get("filters").Items()
	return len(filters) == 1 && filters[0].Get("requestRedirect", "scheme").Peek() == "https" &&
		filters[0].Get("requestRedirect", "hostname") == nil && filters[0].Get("requestRedirect", "path") == nil
}

// isInternalGateway reports whether the class, the annotations or the addresses of a Gateway keep it private.
func isInternalGateway(n *input.Node) bool {
	spec := n.Get("spec")
	annotations := slices.Concat(n.Get("metadata", "annotations").Entries(), spec.Get("infrastructure", "annotations").Entries())
	class := spec.Get("gatewayClassName").Peek()
	return draft.IsPrivate(class) || strings.Contains(class, "rilb") ||
		slices.ContainsFunc(annotations, func(a *input.Node) bool {
			return internalBalancer.MatchString(a.Key+"="+a.Peek()) || a.Peek() == "ClusterIP"
		}) ||
		slices.ContainsFunc(spec.Get("addresses").Items(), func(a *input.Node) bool {
			ip := net.ParseIP(a.Get("value").Peek())
			return ip.IsPrivate() || ip.IsLoopback()
		})
}

// gateways translates what the parents of a route decide: TLS, and who can reach it.
func (c *converter) gateways(s *site, parents *input.Node) {
	defer parents.Done()
	policies := slices.Clone(c.named[s.from.id])
	private, known, secured := len(parents.Items()) > 0, false, false
	for _, ref := range parents.Items() {
		of := id{"Gateway", cmp.Or(ref.Get("namespace").Peek(), s.from.namespace), ref.Get("name").Peek()}
		policies = append(policies, c.named[of]...)
		gateway := c.byID[of]
		private = private && (draft.IsPrivate(of.name) || isInternalGateway(c.node(of)))
		if gateway == nil {
			continue
		}
		gateway.merged, known = true, true
		for _, l := range gateway.Get("spec", "listeners").Items() {
			_, domain, _ := strings.Cut(s.host, ".")
			certificates := l.Get("tls", "certificateRefs").Items()
			if !secured && s.host != "" && len(certificates) > 0 && slices.Contains([]string{"", s.host, "*." + domain}, l.Get("hostname").Peek()) {
				secured = true
				c.certificate(s, l, certificates[0].Get("name"), newAnnotations(gateway).managedCertificate())
			}
		}
		if clients := gateway.Get("spec", "tls", "frontend"); clients != nil {
			c.disable(s, clients, "The validation of client certificates")
		}
	}
	if private {
		c.restrictToPrivate(s, parents.Items()[0].Get("name"))
	}
	if !known && private {
		c.Differs(s.Block, parents, "The Gateway is not in the input, so the ingress serves plain HTTP. Add a tls block, and any restriction that the Gateway had.")
	} else if !known {
		c.disable(s, cmp.Or(parents, s.from.Node), "The Gateway, which is not in the input,")
	}
	for _, policy := range policies {
		if restricting.MatchString(policy.kind) {
			c.disable(s, policy.Get("kind"), policy.String())
		}
	}
}

func (c *converter) routeRule(s *site, rule *input.Node) {
	rule.Ignore("name")
	matches := rule.Get("matches").Items()
	if len(matches) == 0 {
		matches = []*input.Node{nil}
	}
	for _, match := range matches {
		kind := match.Get("path", "type").Peek()
		if kind == "RegularExpression" || cmp.Or(match.Get("headers"), match.Get("queryParams"), match.Get("method")) != nil {
			c.Lost(s.Block, match, "The match is left out: Berth routes by the host and a path prefix only.")
			continue
		}
		path := cmp.Or(match.Get("path", "value").Peek(), "/")
		if len(path) > 1 && kind != "Exact" {
			path = strings.TrimSuffix(path, "/")
		}
		b := s.path(path, kind == "Exact")
		if match.Done(); b == nil {
			c.Lost(s.Block, cmp.Or(match, rule), "The match is left out, because the host has another rule for its path.")
			continue
		}
		if !routeFilters(b, rule.Get("filters")) {
			c.routeBackends(s, b, rule)
		}
		b.Set("timeout", draft.Literal(strings.TrimPrefix(cmp.Or(rule.Get("timeouts", "backendRequest").Text(), rule.Get("timeouts", "request").Text()), "0s")))
	}
	for _, f := range rule.Get("filters").Items() {
		if kind := f.Get("type"); kind.Peek() == "ExtensionRef" || restricting.MatchString(kind.Peek()) {
			c.disable(s, f, "The filter")
		}
	}
}

func (c *converter) routeBackends(s *site, b *draft.Block, rule *input.Node) {
	refs := rule.Get("backendRefs").Items()
	for _, ref := range refs {
		ref.Get("kind").OneOf("Service")
		ref.Get("group").OneOf("")
		ref.Get("namespace").OneOf(s.from.namespace)
		name, port := c.backend(s, cmp.Or(ref.Get("name"), ref), ref.Get("port"))
		if weight := ref.Get("weight").IntOr(1); len(refs) > 1 {
			b.Add("backend", ref.Get("name").Peek()).Set("port", port).Set("weight", draft.Int(weight))
		} else {
			b.Set("service", name).Set("port", port)
		}
		if filters := ref.Get("filters"); filters != nil {
			c.disable(s, filters, "The filter of a backend")
		}
	}
	if len(refs) == 0 { // the Gateway answers with an error, which is a way to close a path
		b.Set("service", draft.Text("none"))
		c.disable(s, rule, "The rule without a backend")
	}
}

// routeFilters translates the filters of a rule, and reports whether one of them answers the request.
func routeFilters(b *draft.Block, filters *input.Node) (answers bool) {
	for _, f := range filters.Items() {
		f.Get("type").OneOf("RequestHeaderModifier", "ResponseHeaderModifier", "RequestRedirect", "URLRewrite")
		for _, direction := range []string{"request", "response"} {
			modifier := f.Get(direction + "HeaderModifier")
			var set draft.Map
			for _, h := range slices.Concat(modifier.Get("set").Items(), modifier.Get("add").Items()) {
				set = set.With(h.Get("name").Text(), draft.Literal(h.Get("value").Text()))
			}
			b.In("headers").Set(direction, set).Set("remove_"+direction, draft.Strings(modifier.Get("remove").Texts()))
		}
		if path := f.Get("urlRewrite", "path"); path.Get("type").OneOf("ReplacePrefixMatch") {
			prefix := strings.TrimSuffix(path.Get("replacePrefixMatch").Text(), "/")
			b.Set("rewrite", draft.Literal(prefix)).SetIf("strip_prefix", prefix == "")
		}
		if r := f.Get("requestRedirect"); r != nil {
			answers = true
			to := "{path}"
			if r.Get("path", "type").OneOf("ReplaceFullPath") {
				to = r.Get("path", "replaceFullPath").Text()
			}
			if scheme, host := r.Get("scheme").Text(), r.Get("hostname").Text(); scheme+host != "" {
				to = cmp.Or(scheme, "https") + "://" + cmp.Or(host, "{host}") + to
			}
			b.Add("redirect", "").Set("to", draft.Literal(to)).Set("code", draft.Int(r.Get("statusCode").IntOr(302)))
		}
	}
	return answers
}
