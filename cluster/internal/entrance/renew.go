package entrance

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Renew adds a request for a new certificate to a changeset, and returns the status of the present one. The request
// ends the pause after a failure, unless the CA has asked for it.
func (x Cluster) Renew(c *object.Changeset, in *object.Ingress) (none object.IngressCertificate, _ error) {
	refuse := func(hint, format string, args ...any) error {
		e := object.Errorf(object.CodeInvalid, in.Ref(), format, args...)
		e.Hint = hint
		return e
	}
	source := x.sourceOfHost(x.ingressesOf(in.Spec.Host), object.KeyPair{})
	was, ordered := state.Find[*object.ACMECertificate](x.State, recordOf(in))
	switch {
	case recordOf(in).IsZero():
		return none, refuse("To replace a certificate in a secret, change the secret and apply.", "does not get its certificate with ACME")
	case recordOf(source.ingress) != recordOf(in):
		return none, refuse("See: berth get ingresses", "an older ingress provides the certificate for %s", in.Spec.Host)
	case x.lender(in) != nil:
		return none, refuse("Renew the ingress of that wildcard instead.", "uses the certificate of %s", wildcardOf(in.Spec.Host))
	case !x.recordsHosts() || !slices.ContainsFunc(slices.Collect(state.All[*object.Node](x.State, object.KindNode)), renewsOnRequest):
		return none, refuse("See berth master list and berth node list.", "a renewal on request needs format %d on all masters, and on a running node with the label berth/ingress", object.KindHostRecord.Since())
	case !ordered:
		return none, refuse("Wait for it with: berth wait "+in.Ref().String(), "its first certificate has not been ordered yet")
	case x.Now.Before(was.Spec.Order.RetryAt):
		return none, refuse("The nodes try again at that time.", "the CA accepts no order before %s", brief.Time(was.Spec.Order.RetryAt))
	}
	next := *was
	next.Spec.Order.Requested, next.Spec.Order.Failure = true, ""
	if !next.Spec.Order.Active {
		next.Spec.Order.Until = time.Time{}
	}
	c.Update(was, &next)
	for other := range state.All[*object.ACMECertificate](x.State, object.KindACMECertificate) {
		if other.Spec.Host == in.Spec.Host && other.Name != was.Name { // a rollback must not bring back an old key
			c.Delete(other)
		}
	}
	status := in.Status // the caller must not take an earlier failure for the result
	status.Certificate.Serial, status.Certificate.Renewing, status.Certificate.Failure = source.status.Serial, true, ""
	c.SetStatus(in, &status)
	return status.Certificate, nil
}

// renewsOnRequest reports whether a node acts on ACMEAnswer.Renew.
func renewsOnRequest(n *object.Node) bool {
	return canOrder(n) && n.Format() >= object.KindHostRecord.Since()
}
