package dashboard

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

// address is a URL of an ingress.
type address struct {
	URL  string `json:"url"`
	Link bool   `json:"link,omitempty"` // a browser can open it
}

// addresses returns the URLs of each ingress, and of each workload to whose pods an ingress leads.
func (x *cardSet) addresses() map[object.Ref][]address {
	out := map[object.Ref][]address{}
	for _, o := range x.Objects {
		in, ok := o.(*object.Ingress)
		if !ok {
			continue
		}
		add := func(to address, service string) {
			for _, ref := range append(x.Behind(in.Namespace, service), in.Ref()) {
				out[ref] = append(out[ref], to)
			}
		}
		host, scheme := in.Spec.Host, "http"
		if host == "" && len(in.Status.Nodes) > 0 {
			host = in.Status.Nodes[len(in.Status.Nodes)-1].Address // ready nodes come last
		}
		if host = cmp.Or(host, "*"); in.Spec.TLS != nil {
			scheme = "https"
		}
		for i := range in.Spec.Paths {
			p := &in.Spec.Paths[i]
			to := address{display.OneLine(scheme + "://" + host + p.Path), !strings.Contains(host, "*")}
			add(to, p.Service)
			for _, b := range p.Backends {
				add(to, b.Service)
			}
		}
		for _, p := range in.Spec.Ports {
			add(address{URL: display.OneLine(p.Protocol + "://" + net.JoinHostPort(host, strconv.Itoa(p.Port)))}, p.Service)
		}
	}
	for ref, list := range out {
		slices.SortFunc(list, func(a, b address) int { return strings.Compare(a.URL, b.URL) })
		out[ref] = slices.Compact(list)
	}
	return out
}

// ingressHealth calls an ingress healthy if it lacks nothing, and each of its services has a ready pod.
func (x *cardSet) ingressHealth(in *object.Ingress) (health, text string) {
	var served, dark []string
	for _, d := range in.Destinations() {
		s, _ := x.ByRef[d.Service].(*object.Service)
		c, _ := x.cards[d.Service.String()].(serviceCard)
		switch name := d.Service.Address(); {
		case slices.Contains(served, name), slices.Contains(dark, name):
		case s != nil && len(s.Spec.Selector) > 0 && len(c.Pods) == 0:
			dark = append(dark, name)
		default: // the status reports a service that does not exist
			served = append(served, name)
		}
	}
	health, text = healthFailing, in.Status.Message
	switch certificate := view.Cell(object.KindIngress, "LACKS", in, x.Now); {
	case text != "":
	case !x.hasIngressNode(in):
		text = "no ingress node is ready"
	case len(dark) > 0:
		if text = "no ready pod behind " + phrase.Names(dark); len(served) > 0 {
			health = healthPending
		}
	case !in.Status.Errors.Since.IsZero():
		return healthFailing, problem.SiteSymptom(in.Status.Errors)
	case certificate != "" && !x.Status.Simulated: // simulated nodes request none
		health, text = healthPending, certificate
	case len(served) == 0:
		return healthReady, "redirects"
	default:
		return healthReady, "routes to " + phrase.Names(served)
	}
	if x.isChanging(in) {
		health = healthStarting
	}
	return health, text
}

// hasIngressNode reports whether a ready node serves an ingress. Its status may name only some nodes, or none.
func (x *cardSet) hasIngressNode(in *object.Ingress) bool {
	return slices.ContainsFunc(in.Status.Nodes, func(n object.IngressNode) bool { return n.Condition == object.NodeReady }) ||
		slices.ContainsFunc(x.Objects, func(o object.Object) bool {
			n, ok := o.(*object.Node)
			return ok && n.ServesIngress() && n.Status.Condition == object.NodeReady
		})
}
