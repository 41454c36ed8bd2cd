package agent

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// The last of three machines must stay in the load balancer while it can serve any site.
func TestOneStrandedSiteDoesNotTakeOutTheOthers(t *testing.T) {
	var sites []*object.Ingress
	var services []object.Ref
	for _, name := range []string{"shop", "blog"} {
		sites = append(sites, &object.Ingress{
			Meta: object.Meta{Kind: object.KindIngress, Namespace: "web", Name: name},
			Spec: object.IngressSpec{Paths: []object.IngressPath{{Path: "/", Service: name}}},
		})
		services = append(services, object.Ref{Kind: object.KindService, Namespace: "web", Name: name})
	}
	if leadOnlyTo(sites, services[:1]) || leadOnlyTo(nil, services) {
		t.Error("the node counts as useless although not all of its sites are out of reach")
	}
	if !leadOnlyTo(sites, services) {
		t.Error("the node counts as useful although all of its sites are out of reach")
	}
}
