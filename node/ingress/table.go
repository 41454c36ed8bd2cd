package ingress

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/rs/cors"

	"github.com/berthdev/berth/cluster/object"
)

// table routes all requests at one index. It is immutable.
type table struct {
	view             *object.NetworkView
	list             []*compiled // in the order of view.Ingresses
	sites            map[string]*site
	ports            map[portKey]*port
	acme             map[string]acmeSite // hosts with certificates by ACME
	lacks            []string            // what cannot be served, for messages
	trusted          []netip.Prefix      // trusted proxies
	balancers        []netip.Prefix      // peers that use the PROXY protocol
	trustsOnlyClient bool                // trusted proxies describe only the client's address and protocol
	// came and went are the ingresses that are only in this table or only in the previous one.
	came, went []*compiled
}

// emptyTable returns a table that serves nothing.
func emptyTable() *table { return &table{view: &object.NetworkView{}, sites: map[string]*site{}} }

// secrets has the plain secrets of ingresses in their newest known versions.
type secrets map[object.Ref]*object.IngressSecrets

// lasting provides what is kept when a table is replaced.
type lasting interface {
	upstream(upstreamKey) *upstream
	series(seriesKey) *series
	portSeries(portLabels) *portSeries
}

// compiled is an ingress prepared for serving, with the objects it was built from. It is reused
// while these are unchanged.
type compiled struct {
	ingress   *object.Ingress
	ref       object.Ref
	to        []object.Destination
	secrets   *object.IngressSecrets
	front     *front
	routes    []*route
	ports     []*port
	upstreams []*upstream // without duplicates
	cert      *tls.Certificate
	former    *tls.Certificate // see interim
	lacks     []string
}

// build builds the table of a view. Its result depends only on the arguments. It reuses the parts
// of the previous table whose objects are unchanged, so that small changes are cheap with thousands
// of services.
func build(v *object.NetworkView, held secrets, before *table, l lasting) *table {
	t := &table{view: v, list: make([]*compiled, len(v.Ingresses))}
	if v.Network != nil {
		t.trusted, t.balancers = prefixes(v.Network.Spec.TrustedProxies), prefixes(v.Network.Spec.ProxyProtocol)
		t.trustsOnlyClient = v.Network.Spec.ProxyHeaders == "client"
	}
	moved := map[object.Ref]bool{} // services that have changed
	eachDifference(before.view.Services, v.Services, func(r object.Ref) { moved[r] = true })
	eachDifference(before.view.Endpoints, v.Endpoints, func(r object.Ref) {
		r.Kind = object.KindService
		moved[r] = true
	})
	old := before.list
	for n, o := range v.Ingresses {
		ref := o.Ref()
		for len(old) > 0 && old[0].ref.Compare(ref) < 0 {
			t.went, old = append(t.went, old[0]), old[1:]
		}
		var was *compiled
		if len(old) > 0 && old[0].ref == ref {
			was, old = old[0], old[1:]
			if was.ingress == o && was.secrets == held[ref] && !slices.ContainsFunc(was.to, func(d object.Destination) bool { return moved[d.Service] }) {
				t.list[n] = was
				continue
			}
			t.went = append(t.went, was)
		}
		c := &compiled{ingress: o, ref: ref, to: o.Destinations(), secrets: held[ref]}
		c.compile(v, l, was)
		t.list[n] = c
		t.came = append(t.came, c)
	}
	t.went = append(t.went, old...)
	t.arrange(before)
	return t
}

// eachDifference calls other for all objects that are missing or different in one of two lists,
// which are sorted by Ref.
func eachDifference[T object.Object](a, b []T, other func(object.Ref)) {
	for len(a) > 0 && len(b) > 0 {
		if object.Object(a[0]) == object.Object(b[0]) {
			a, b = a[1:], b[1:]
			continue
		}
		x, y := a[0].Head().Ref(), b[0].Head().Ref()
		switch c := x.Compare(y); {
		case c < 0:
			other(x)
			a = a[1:]
		case c > 0:
			other(y)
			b = b[1:]
		default:
			other(x)
			a, b = a[1:], b[1:]
		}
	}
	for _, o := range slices.Concat(a, b) {
		other(o.Head().Ref())
	}
}

// arrange adds the ingresses to their hosts. Hosts without a changed ingress are taken from the
// previous table.
func (t *table) arrange(before *table) {
	changed := map[string]bool{}
	for _, c := range slices.Concat(t.came, t.went) {
		changed[c.ingress.Spec.Host] = true
	}
	t.sites = maps.Clone(before.sites)
	var order []*compiled
	for _, c := range t.list {
		if changed[c.ingress.Spec.Host] && len(c.routes) > 0 {
			order = append(order, c)
		}
	}
	for host := range changed {
		delete(t.sites, host)
	}
	slices.SortStableFunc(order, func(a, b *compiled) int { return object.CompareIngresses(a.ingress, b.ingress) })
	for _, c := range order {
		host := c.ingress.Spec.Host
		if t.sites[host] == nil {
			t.sites[host] = &site{exact: map[string]*route{}, prefix: map[string]*route{}, owner: c.ingress}
		}
		t.sites[host].add(c)
	}
	t.acme = map[string]acmeSite{}
	for host, s := range t.sites {
		if s.acme != nil && !s.borrows() {
			t.acme[host] = *s.acme
		}
		t.lacks = append(t.lacks, s.lacks...)
	}
	t.arrangePorts()
	slices.Sort(t.lacks)
}

// add adds an ingress after those of higher precedence.
func (s *site) add(c *compiled) {
	for _, r := range c.routes {
		paths := s.prefix
		if r.exact {
			paths = s.exact
		}
		if first, taken := paths[r.path]; taken {
			s.lacks = append(s.lacks, fmt.Sprintf("%s: %s is served by %s already", c.ref, r.claim(), first.front.ref))
			continue
		}
		paths[r.path] = r
		if c.front.isGuarded() {
			s.guarded = append(s.guarded, r)
		}
	}
	s.lacks = append(s.lacks, c.lacks...)
	if c.ingress.Spec.TLS != nil {
		s.interim.add(c)
	}
	if x := c.ingress.Spec.TLS; x != nil && s.cert == nil && s.acme == nil {
		s.owner, s.cert = c.ingress, c.cert
		if x.ACME != nil {
			s.acme = acmeSiteOf(c.ingress)
		}
	}
}

// route returns the route for a request, or nil. host and path must be cleaned.
func (t *table) route(host, path string) *route {
	if s, ok := lookup(t.sites, host); ok {
		return s.route(path)
	}
	return nil
}

// find returns an object of a list that is sorted by Ref.
func find[T object.Object](list []T, ref object.Ref) (T, bool) {
	i := sort.Search(len(list), func(i int) bool { return list[i].Head().Ref().Compare(ref) >= 0 })
	if i < len(list) && list[i].Head().Ref() == ref {
		return list[i], true
	}
	var none T
	return none, false
}

// findService also finds a service by its former name, because a release may rename it before it changes the ingress.
func findService(v *object.NetworkView, ref object.Ref) (*object.Service, bool) {
	if s, ok := find(v.Services, ref); ok {
		return s, true
	}
	for _, s := range v.Services {
		if s.Namespace == ref.Namespace && s.HasVersionNamed(ref.Name) {
			return s, true
		}
	}
	return nil, false
}

// front has the settings for all paths and ports of an ingress.
type front struct {
	ref         object.Ref
	name        string // namespace/name
	host        string
	allow, deny []netip.Prefix
	limit       *limiter
	connections *connectionLimit
	cors        *cors.Cors
	auth        *auth
	headers     *object.HeaderRules
	bodyLimit   int64
	gzip        bool
	redirect    bool // redirect plain requests to HTTPS
	plain       bool // but only once the host has its certificate
	errorPage   string
	created     uint64
}

// allows reports whether allow and deny let a client pass.
func (f *front) allows(client netip.Addr) bool {
	return (len(f.allow) == 0 || contains(f.allow, client)) && !contains(f.deny, client)
}

// route is one path of an ingress.
type route struct {
	front    *front
	path     string // cleaned
	exact    bool
	backends []backend
	sum      int // sum of the services' weights
	turn     *rotor
	to       *object.Redirect
	response *object.FixedResponse
	strip    bool
	rewrite  string
	headers  *object.HeaderRules
	retries  int
	sticky   *object.Sticky
	label    string // the path, for logs and metrics
	none     *series

	buffer, keepAssets, longPoll bool
}

func (r *route) claim() object.IngressClaim {
	c := object.IngressClaim{Host: r.front.host, Path: r.path, Match: "prefix"}
	if r.exact {
		c.Match = "exact"
	}
	return c
}

// compile sets all fields. was is the same ingress in the previous table, or nil.
func (c *compiled) compile(v *object.NetworkView, l lasting, was *compiled) {
	spec := &c.ingress.Spec
	f := &front{
		ref: c.ref, name: c.ingress.Namespace + "/" + c.ingress.Name, host: spec.Host, allow: prefixes(spec.Allow), deny: prefixes(spec.Deny),
		headers: spec.Headers, bodyLimit: int64(spec.BodyLimit), gzip: spec.Gzip, redirect: spec.TLS != nil && spec.TLS.Redirect,
		errorPage: spec.ErrorPage, created: c.ingress.Created,
	}
	c.front, f.cors = f, newCORS(spec.CORS)
	if n := spec.ConnectionLimit; n > 0 {
		f.connections = &connectionLimit{most: n, clientCounts: &clientCounts{open: map[netip.Addr]int{}}}
		if was != nil && was.front.connections != nil {
			f.connections.clientCounts = was.front.connections.clientCounts
		}
	}
	if r := spec.RateLimit; r != nil {
		f.limit = newLimiter(*r)
		if was != nil && was.front.limit != nil && was.front.limit.rule == *r {
			f.limit = was.front.limit
		}
	}
	if a := spec.BasicAuth; a != nil {
		data, why := c.secret(a.Secret)
		f.auth = newAuth(a.Realm, data)
		for user, entry := range f.auth.users {
			if !entry.Supported() {
				c.lack("user %q cannot log in, because hashes of the type %s are not supported; create one with htpasswd -B", user, entry.Scheme)
			}
		}
		if data == nil {
			c.lack("all requests are refused: %s", why)
		} else if was != nil && was.front.auth != nil && was.front.auth.same(f.auth) {
			f.auth = was.front.auth // keeps the cached passwords
		}
	}
	if x := spec.TLS; x != nil && x.Secret != "" {
		c.certificate(x.Secret, was)
	}
	f.plain = c.ingress.Status.Certificate.Plain
	if c.secrets != nil && c.ingress.Status.Certificate.Former != "" {
		data := c.secrets.Former.Data
		if pair, err := tls.X509KeyPair([]byte(data[object.TLSCertificate]), []byte(data[object.TLSKey])); err == nil { // else it has not arrived yet
			c.former = &pair
		}
	}
	for i := range spec.Paths {
		c.path(v, l, &spec.Paths[i], was)
	}
	for i := range spec.Ports {
		c.port(v, l, &spec.Ports[i], was)
	}
}

func (c *compiled) lack(format string, args ...any) {
	c.lacks = append(c.lacks, c.ref.String()+": "+fmt.Sprintf(format, args...))
}

// secret returns the data of one of the ingress' secrets, or why it is missing.
func (c *compiled) secret(name string) (map[string]string, string) {
	if c.secrets != nil {
		if s, ok := c.secrets.Secrets[name]; ok {
			return s.Data, ""
		}
	}
	if _, ok := c.ingress.Status.Secrets[name]; !ok {
		return nil, fmt.Sprintf("secret %q does not exist", name)
	}
	return nil, fmt.Sprintf("the masters have not sent secret %q yet", name)
}

func (c *compiled) certificate(name string, was *compiled) {
	data, why := c.secret(name)
	if data == nil {
		c.lack("no certificate for %s: %s", c.front.host, why)
		return
	}
	if was != nil && was.cert != nil && was.secrets == c.secrets && was.ingress.Spec.TLS.Secret == name {
		c.cert = was.cert
		return
	}
	pair, err := tls.X509KeyPair([]byte(data[object.TLSCertificate]), []byte(data[object.TLSKey]))
	if err != nil {
		c.lack("no certificate for %s: secret %q has no valid key pair: %v", c.front.host, name, err)
		return
	}
	c.cert = &pair
}

func (c *compiled) path(v *object.NetworkView, l lasting, p *object.IngressPath, was *compiled) {
	r := &route{
		front: c.front, path: p.CanonicalPath(), exact: p.Match == "exact", to: p.Redirect, strip: p.StripPrefix, rewrite: p.Rewrite,
		response: p.Response, headers: p.Headers, retries: p.Retries, sticky: p.Sticky, turn: &rotor{},
		buffer: p.Buffer, keepAssets: p.KeepAssets, longPoll: p.LongPoll,
	}
	r.label = r.path
	if r.exact {
		r.label = "=" + r.path
	}
	r.none = l.series(seriesKey{ingress: c.front.name, route: r.label})
	before := was.find(r)
	if before != nil {
		r.turn = before.turn
	}
	if p.Service != "" {
		r.backends = []backend{{pool: c.pool(v, l, r, p, p.Service, p.Port, before), weight: 1}}
	}
	for _, b := range p.Backends {
		r.backends = append(r.backends, backend{pool: c.pool(v, l, r, p, b.Service, b.Port, before), weight: b.Weight, header: parseCondition(b.Header), cookie: parseCondition(b.Cookie)})
	}
	for _, b := range r.backends {
		r.sum += b.weight
	}
	c.routes = append(c.routes, r)
}

func (c *compiled) find(like *route) *route {
	if c != nil {
		for _, r := range c.routes {
			if r.path == like.path && r.exact == like.exact {
				return r
			}
		}
	}
	return nil
}

func (c *compiled) pool(v *object.NetworkView, l lasting, r *route, p *object.IngressPath, service string, ref object.PortRef, before *route) *pool {
	out := &pool{service: service, port: ref, turn: &rotor{}, start: &rotor{}, gap: newGap()}
	if before != nil {
		for _, b := range before.backends {
			if b.service == service {
				out.turn, out.start = b.turn, b.start
			}
			if b.service == service && b.port == ref {
				out.gap = b.gap
			}
		}
	}
	to := object.Destination{Service: object.Ref{Kind: object.KindService, Namespace: c.ref.Namespace, Name: service}, Port: ref}
	c.fill(out, v, r.path, to, func(pod, address string) target {
		up := l.upstream(upstreamKey{service: service, pod: pod, address: address, protocol: p.Protocol, connect: p.ConnectTimeout.D(), answer: p.Timeout.D()})
		return target{up, l.series(seriesKey{c.front.name, r.label, service, up.revision, up.namespace()})}
	})
	return out
}

// fill adds the pods of a destination to a pool, and returns the addresses of those that are stopping.
// label names the path or port in messages. Of a service with include_unready, it adds pods that are not
// ready only if no pod is ready, so that a rollout loses no requests.
func (c *compiled) fill(out *pool, v *object.NetworkView, label string, to object.Destination, newTarget func(pod, address string) target) (leaving []string) {
	service := to.Service.Name
	s, ok := findService(v, to.Service)
	if !ok {
		out.lacks = fmt.Sprintf("service %s does not exist", service)
		c.lack("%s: %s", label, out.lacks)
		return nil
	}
	if s.Name != service {
		c.to = append(c.to, object.Destination{Service: s.Ref()})
	}
	port, err := to.FindOpenPort(s)
	if err != nil {
		out.lacks = err.Error()
		c.lack("%s: %s", label, out.lacks)
		return nil
	}
	address := func(at object.Endpoint) string {
		return net.JoinHostPort(at.Address, strconv.Itoa(at.Ports[port.Name]))
	}
	e, ok := find(v.Endpoints, object.Ref{Kind: object.KindEndpoints, Namespace: c.ref.Namespace, Name: s.Name})
	if ok {
		for _, at := range e.Spec.Leaving {
			leaving = append(leaving, address(at))
		}
	}
	if !ok || len(e.Spec.Ready) == 0 {
		out.lacks = fmt.Sprintf("service %s has no ready pod", service)
		return leaving
	}
	names := []object.ServiceShare{{Weight: 1}}
	split := s.Spec.SharesIn(e)
	if len(split) > 0 {
		names = split
	}
	someReady := e.Spec.CountUnready() < len(e.Spec.Ready)
	out.shares = make([]share, len(names))
	for i, n := range names {
		out.shares[i].weight = n.Weight
		for _, at := range e.Spec.Ready {
			if at.Ports[port.Name] == 0 || len(split) > 0 && at.Share != n.Name || at.Unready && someReady {
				continue
			}
			t := newTarget(c.ingress.Namespace+"/"+at.Pod, address(at))
			if !slices.Contains(c.upstreams, t.up) {
				c.upstreams = append(c.upstreams, t.up)
			}
			out.shares[i].targets = append(out.shares[i].targets, t)
		}
	}
	out.lacks = fmt.Sprintf("service %s has no ready pod with port %q", service, port.Name)
	return leaving
}

func parseCondition(s string) *condition {
	if s == "" {
		return nil
	}
	name, value, has := strings.Cut(s, "=")
	return &condition{name: strings.TrimSpace(name), value: value, any: !has}
}

func prefixes(list []string) []netip.Prefix {
	var out []netip.Prefix
	for _, s := range list {
		if p, ok := object.Prefix(s); ok {
			out = append(out, p)
		}
	}
	return out
}

func contains(list []netip.Prefix, a netip.Addr) bool {
	for _, p := range list {
		if p.Contains(a) {
			return true
		}
	}
	return false
}

// seconds returns a duration in whole seconds, at least one.
func seconds(d time.Duration) int { return max(1, int((d+time.Second-1)/time.Second)) }
