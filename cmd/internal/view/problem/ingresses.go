package problem

import (
	"cmp"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
)

// ingress adds the problem of an ingress whose certificate is missing, was not renewed, or expires soon.
func (x *finder) ingress(in *object.Ingress) {
	c, name := in.Status.Certificate, survey.Called(in.Ref())
	if in.Spec.TLS == nil || c.Failure == "" && !c.Expiring {
		return
	}
	t := Problem{Health: Failing, Rank: rankFailing, Title: "The certificate of " + name + " " + x.expires(c.Expires),
		Look: x.command("describe %s", in.Ref()), subject: name, sort: "ingresses need a new certificate"}
	switch {
	case c.Former != "" || c.Plain:
		t.Title, t.Why = name+" is served as before until it has its new certificate", c.Failure
	case c.Serial == "":
		t.Title, t.Why = name+" has no certificate", c.Failure
	case c.Failure != "":
		t.Why = "Its renewal failed: " + c.Failure
	case in.Spec.TLS.Secret != "":
		t.Why = "Put a new certificate into secret " + in.Spec.TLS.Secret + "."
	default:
		t.Why = "No ingress node has renewed it."
	}
	if c.Expires.Before(x.Now) && !c.Plain {
		t.Rank, t.Harm = rankOutage, "Clients cannot reach "+cmp.Or(in.Spec.Host, "its hosts")+" over HTTPS."
	}
	x.add(in.Ref().String(), t)
}
