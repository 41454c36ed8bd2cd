package compose

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// Traefik finds its routes in the labels of containers, through Docker's socket. Berth's ingress takes its place.

const traefikPrefix = "traefik."

// traefik is the settings of a Traefik service of the project.
type traefik struct {
	options map[string]*input.Node // its arguments and variables, by their names in the form a.b.c
	values  map[string]string
	// guard is a setting that may restrict the access to all routes.
	guard *input.Node

	public   map[string]string // the host's port for each entry point that is published on all addresses
	defaults []string          // the entry points of routers that name none
	secure   []string          // the entry points with TLS
}

var traefikImage = regexp.MustCompile(`(^|/)traefik([:@]|$)`)

// replacedByIngress reports whether a service is a Traefik that watches Docker, and notes its settings.
func (c *converter) replacedByIngress(n *input.Node) bool {
	volumes := n.Get("volumes").Items()
	if !traefikImage.MatchString(n.Get("image").Peek()) || !slices.ContainsFunc(volumes, func(v *input.Node) bool { return draft.IsRuntimePath(v.Get("source").Peek()) }) {
		return false
	}
	t := &traefik{options: map[string]*input.Node{}, values: map[string]string{}}
	set := func(name, value string, at *input.Node) {
		if t.options[name], t.values[name] = at, value; strings.HasSuffix(name, ".middlewares") {
			t.guard = at
		}
	}
	flag := ""
	for _, arg := range slices.Concat(n.Get("entrypoint").Items(), n.Get("command").Items()) {
		for word := range strings.FieldsSeq(strings.NewReplacer(`"`, "", "'", "").Replace(arg.Peek())) {
			if strings.HasPrefix(word, "-") { // Any other word is the value of the flag before it.
				flag, word, _ = strings.Cut(strings.TrimLeft(word, "-"), "=")
			}
			set(strings.ToLower(flag), word, arg)
		}
	}
	for _, e := range n.Get("environment").Entries() {
		set(strings.ReplaceAll(strings.TrimPrefix(strings.ToLower(e.Key), "traefik_"), "_", "."), e.Peek(), e)
	}
	for _, v := range volumes {
		c.readStaticFile(t, v)
		source := v.Get("source").Peek()
		if _, err := os.Stat(under(c.Dir, source)); err != nil || !strings.HasPrefix(source, ".") || strings.Contains(source, "acme") || strings.Contains(source, "letsencrypt") {
			continue
		}
		f, err := readFiles(under(c.Dir, source))
		if err == nil && slices.ContainsFunc(f.entries, func(e entry) bool { return strings.Contains(string(e.data), "middlewares") }) {
			t.guard = v
		}
		c.Lost(nil, v, "The files of Traefik in %s are not translated. Declare their routes and certificates as ingresses.", source)
	}
	c.findEntryPoints(t, n)
	t.guard = cmp.Or(t.guard, n.Get("configs"), n.Get("env_file"), t.options["providers.docker.constraints"])
	if c.proxy != nil || !c.active(&service{Node: n}) { // It is not known which proxy serves a router, if any.
		t.guard = n
	}
	for _, label := range n.Get("labels").Entries() {
		if routerRule.MatchString(label.Key) {
			c.Lost(nil, label, "The routers of Traefik itself, such as that of its dashboard, are not translated.")
		}
	}
	c.proxy = t
	c.Converted++
	c.Check(nil, n, "The service %s is replaced by ingresses, which nodes with the label berth/ingress=true serve.", n.Key)
	n.Done()
	return true
}

// traefikLabels returns Traefik's labels of a pod in their order.
func (p *pod) traefikLabels() []*input.Node {
	var out []*input.Node
	for _, s := range p.members {
		for _, n := range slices.Concat(s.Get("labels").Entries(), s.Get("deploy", "labels").Entries()) {
			if strings.HasPrefix(n.Key, traefikPrefix) {
				out = append(out, n)
			}
		}
	}
	return out
}

var routerRule = regexp.MustCompile(`(?i)^traefik\.http\.routers\.([^.]+)\.rule$`)

// routed reports whether Traefik sends requests to the pod.
func (p *pod) routed() bool {
	enabled := p.proxy == nil || !strings.EqualFold(p.proxy.values["providers.docker.exposedbydefault"], "false")
	rules := false
	for _, n := range p.traefikLabels() {
		if rules = rules || routerRule.MatchString(n.Key); n.Key == "traefik.enable" {
			enabled = n.Peek() == "true"
		}
	}
	return enabled && rules && p.object.Kind != object.KindJob
}

// labelTree has labels by their lower-case names, as nested mappings.
type labelTree struct {
	label    *input.Node
	children map[string]*labelTree
	order    []string
}

func (t *labelTree) add(n *input.Node) {
	for key := range strings.SplitSeq(strings.ToLower(n.Key), ".") {
		if t.children[key] == nil {
			if t.children == nil {
				t.children = map[string]*labelTree{}
			}
			t.children[key], t.order = &labelTree{}, append(t.order, key)
		}
		t = t.children[key]
	}
	t.label = n
}

// at returns the subtree of some keys; it is empty if there is none.
func (t *labelTree) at(keys ...string) *labelTree {
	for _, key := range keys {
		if t = t.children[key]; t == nil {
			return &labelTree{}
		}
	}
	return t
}

func (t *labelTree) done() {
	t.label.Done()
	for _, child := range t.children {
		child.done()
	}
}

// route is one host and path of a router.
type route struct {
	pod        *pod
	name       string
	router     *labelTree
	host, path draft.Text
	exact      bool
}

func (r route) secure() bool {
	tls := r.router.at("tls")
	proxy := r.pod.proxy
	return tls.label.Peek() == "true" || len(tls.children) > 0 ||
		slices.ContainsFunc(proxy.entryPoints(r.router), func(name string) bool { return slices.Contains(proxy.secure, name) })
}

// entry returns the label that decides on the route's entry points.
func (r route) entry() *input.Node {
	return cmp.Or(r.router.at("entrypoints").label, r.router.at("rule").label)
}

// ingresses translates the routers of all services.
func (c *converter) ingresses() {
	all := &labelTree{}
	var routes []route
	index := map[[2]draft.Text]int{}
	for _, p := range c.pods {
		p.labelTree = &labelTree{}
		for _, n := range p.traefikLabels() {
			all.add(n)
			p.labelTree.add(n)
		}
		own := p.labelTree.at("traefik")
		if !p.routed() {
			own.at("http").done()
		}
		for _, key := range []string{"enable", "docker", "swarm", "constraint-label"} {
			own.at(key).done()
		}
		for _, r := range p.routes() {
			// A router for HTTP usually has a counterpart for HTTPS. The ingress of the second serves both.
			at := [2]draft.Text{r.host, r.path}
			if i, seen := index[at]; !seen {
				index[at], routes = len(routes), append(routes, r)
			} else if r.secure() {
				routes[i].router.done()
				routes[i] = r
			} else {
				r.router.done()
			}
		}
	}
	var made []*draft.Object
	open := map[draft.Text]*input.Node{}
	for _, r := range routes {
		o, guard := c.ingress(r, all.at("traefik", "http", "middlewares"))
		if made = append(made, o); guard != nil {
			open[r.host] = guard
		}
	}
	for i, r := range routes {
		// Without the protected route, another one of its host could serve its paths.
		if len(c.proxy.entryPoints(r.router)) == 0 {
			made[i].Set("enabled", draft.False)
			c.Lost(made[i].Block, r.entry(), "The project does not show that an entry point of this router is published on all addresses, so the ingress is disabled. Enable it if everyone may reach it.")
		} else if guard := cmp.Or(open[r.host], r.pod.lostRule); guard != nil {
			made[i].Set("enabled", draft.False)
			c.Lost(made[i].Block, guard, "This may restrict access to the host and is not translated, so the ingress is disabled. Protect the application in another way before you enable it.")
		}
	}
	all.at("traefik", "http", "middlewares").done()
}

var (
	matcher  = regexp.MustCompile("^(Host|PathPrefix|Path)\\(((?:\\s*`[^`]*`\\s*,?)+)\\)$")
	argument = regexp.MustCompile("`([^`]*)`")
)

// routes returns the hosts and paths of a pod's routers. A rule has to be made of Host, Path and PathPrefix.
func (p *pod) routes() []route {
	var out []route
	routers := p.labelTree.at("traefik", "http", "routers")
	for _, name := range routers.order {
		rule := routers.at(name, "rule").label
		if rule == nil || rule.IsRead() {
			continue
		}
		found, ok := parseRule(string(p.text(rule)))
		if slices.ContainsFunc(found, func(r route) bool { _, constant := r.path.Constant(); return !constant }) {
			// A path is a label, so it gets the current values of its variables.
			p.kept[rule] = false
			current, _ := parseRule(string(draft.Literal(p.known(rule).Peek())))
			if ok = len(current) == len(found); !ok {
				found = nil
			}
			for i := range found {
				found[i].path = current[i].path
			}
		} else if !ok && p.known(rule) != nil { // A variable may have whole matchers.
			p.kept[rule] = false
			found, ok = parseRule(string(draft.Literal(rule.Peek())))
		}
		if !ok {
			if routers.at(name, "middlewares").label != nil {
				p.lostRule = rule
			}
			routers.at(name).done()
			reason := "an ingress matches only hosts and paths"
			if p.known(rule) == nil {
				reason = "a variable of its rule has no value"
			}
			p.Lost(p.object.Block, rule, "The router %s is not translated: %s.", name, reason)
		}
		for _, r := range found {
			r.pod, r.name, r.router = p, name, routers.at(name)
			out = append(out, r)
		}
	}
	return out
}

func parseRule(rule string) ([]route, bool) {
	var out []route
	for alternative := range strings.SplitSeq(rule, "||") {
		found := map[string][]draft.Text{}
		for term := range strings.SplitSeq(alternative, "&&") {
			m := matcher.FindStringSubmatch(strings.TrimSpace(term))
			if m == nil || found[m[1]] != nil {
				return nil, false
			}
			for _, a := range argument.FindAllStringSubmatch(m[2], -1) {
				found[m[1]] = append(found[m[1]], draft.Text(a[1]))
			}
		}
		hosts, paths := found["Host"], slices.Concat(found["Path"], found["PathPrefix"])
		if len(hosts) == 0 {
			hosts = []draft.Text{""}
		}
		if len(paths) == 0 {
			paths = []draft.Text{"/"}
		}
		for _, host := range hosts {
			for i, path := range paths {
				out = append(out, route{host: host, path: path, exact: i < len(found["Path"])})
			}
		}
	}
	return out, true
}

// ingress translates a route. guard is a setting that may restrict access and has no translation.
func (c *converter) ingress(r route, middlewares *labelTree) (o *draft.Object, guard *input.Node) {
	p := r.pod
	o = c.Declare(object.KindIngress, c.Namespace, strings.TrimSuffix(strings.TrimSuffix(c.publicName(r.name, p.object.Name), "-https"), "-http"))
	o.Set("enabled", c.enabled(p.main)).Set("host", r.host)
	if r.secure() && r.host != "" {
		resolver := r.router.at("tls", "certresolver").label
		acme := o.Add("tls", "").Add("acme", "")
		if c.proxy != nil {
			setting := "certificatesresolvers." + strings.ToLower(resolver.Peek()) + ".acme."
			if email := c.proxy.options[setting+"email"]; c.known(email) != nil {
				acme.Set("email", draft.Literal(c.proxy.values[setting+"email"]))
			}
			acme.Set("directory", draft.Literal(c.proxy.values[setting+"caserver"]))
		}
		if resolver == nil {
			c.Check(acme, r.router.at("rule").label, "The ingress obtains a certificate from Let's Encrypt. To use your own, name a secret instead.")
		}
	}
	path, _ := r.path.Constant()
	b := o.Add("path", cmp.Or(strings.TrimSuffix(path, "/"), "/"))
	if r.exact {
		b.Label = path
		b.Set("match", draft.Text("exact"))
	} else if !strings.HasSuffix(path, "/") {
		c.Differs(b, r.router.at("rule").label, "The ingress matches %[1]s and the paths below %[1]s/. Traefik also matched paths such as %[1]s-docs. Add a path block for each of those that the application serves.", path)
	}
	c.backend(b, r)
	list := r.router.at("middlewares").label
	for name := range strings.FieldsFuncSeq(list.Peek(), func(r rune) bool { return r == ',' || r == ' ' }) {
		if !c.middleware(o, b, middlewares.at(strings.TrimSuffix(strings.ToLower(name), "@docker"))) {
			guard = list
		}
	}
	guard = cmp.Or(guard, r.router.at("tls", "options").label)
	entries := c.proxy.entryPoints(r.router)
	if len(entries) == 0 {
		guard = cmp.Or(guard, r.entry())
	}
	for _, name := range entries {
		if port := c.proxy.public[name]; port != "80" && port != "443" {
			c.Differs(o.Block, r.entry(), "The route was served on port %s, and an ingress uses the ports 80 and 443.", port)
		}
	}
	if c.proxy != nil {
		guard = cmp.Or(guard, c.proxy.guard)
	}
	r.router.done()
	return c.Place(o), guard
}

// backend sets the service of a path. Traefik uses the port of the router's service, or else the only one.
func (c *converter) backend(b *draft.Block, r route) {
	p := r.pod
	services := p.labelTree.at("traefik", "http", "services")
	name := strings.TrimSuffix(strings.ToLower(r.router.at("service").label.Peek()), "@docker")
	if name == "" && len(services.order) > 0 {
		name = services.order[0]
	}
	server := services.at(name, "loadbalancer", "server")
	number, err := strconv.Atoi(c.known(server.at("port").label).Text())
	if err != nil && len(p.ports) > 0 {
		number = p.ports[0].number
	} else if err != nil {
		number = 80
		c.Differs(b, r.router.at("rule").label, "Traefik took the port from the image. Correct it in the service if it is not 80.")
	}
	b.Set("service", p.service.Ref("name")).Set("port", p.servicePort(number, "tcp"))
	if scheme := server.at("scheme").label; scheme.OneOf("https", "h2c") {
		b.Set("protocol", draft.Literal(scheme.Peek()))
	} else {
		scheme.OneOf("http")
	}
}

// middleware translates a middleware of a route, and reports whether it could.
func (c *converter) middleware(o *draft.Object, path *draft.Block, m *labelTree) bool {
	if len(m.order) != 1 {
		return false
	}
	list := func(keys ...string) []string {
		return strings.FieldsFunc(c.known(m.at(keys...).label).Peek(), func(r rune) bool { return r == ',' || r == ' ' })
	}
	switch kind := m.order[0]; kind {
	case "redirectscheme": // the default of a tls block
	case "compress":
		o.Set("gzip", draft.True)
	case "stripprefix":
		path.Set("strip_prefix", draft.True)
		return slices.Contains(list(kind, "prefixes"), path.Label)
	case "ipallowlist", "ipwhitelist":
		o.Set("allow", draft.Strings(list(kind, "sourcerange")))
		return len(list(kind, "sourcerange")) > 0
	case "basicauth":
		users, ok := c.Users(o, list(kind, "users"))
		if ok {
			o.Add("basic_auth", "").Set("secret", users)
		}
		return ok
	default:
		return false
	}
	return true
}
