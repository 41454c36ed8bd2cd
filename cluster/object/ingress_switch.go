package object

import "strings"

// ReasonLosesRoute is the reason of a planned change that shrinks a workload together with the deletions, because a
// route leaves it only then.
const ReasonLosesRoute = "loses_route"

// ServicesGainedSince returns the services that get a larger part of some route than in another version of the
// ingress. Either version may be nil.
func (o *Ingress) ServicesGainedSince(other *Ingress) (gained []Ref) {
	had := map[routeShare]float64{}
	other.eachShare(func(x routeShare, part float64) { had[x] = part })
	o.eachShare(func(x routeShare, part float64) {
		if before, ok := had[x]; !ok || part > before {
			gained = append(gained, Ref{Kind: KindService, Namespace: o.Namespace, Name: x.service})
		}
	})
	return gained
}

// routeShare is a service behind a path or a forwarded port.
type routeShare struct{ route, service string }

// eachShare calls f for each service of each route, with its part of the route's traffic.
func (o *Ingress) eachShare(f func(x routeShare, part float64)) {
	if o == nil {
		return
	}
	for i := range o.Spec.Paths {
		p := &o.Spec.Paths[i]
		route := strings.Join([]string{o.Spec.Host, p.Path, p.Match}, " ")
		if p.Service != "" {
			f(routeShare{route, p.Service}, 1)
		}
		sum := 0
		for _, b := range p.Backends {
			sum += b.Weight
		}
		for _, b := range p.Backends {
			f(routeShare{route, b.Service}, float64(b.Weight)/float64(max(1, sum)))
		}
	}
	for _, p := range o.Spec.Ports {
		f(routeShare{p.Claim(), p.Service}, 1)
	}
}
