package entrance

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// clockSlack is how far the clock of a CA may be ahead.
const clockSlack = time.Hour

// recordRef returns the address of the certificate of a host from a CA.
func recordRef(host, directory string) object.Ref {
	return object.Ref{Kind: object.KindACMECertificate, Name: fmt.Sprintf("%.12x", sha256.Sum256([]byte(host+" "+directory)))}
}

// recordOf returns the address of an ingress's certificate, or zero if it does not use ACME.
func recordOf(in *object.Ingress) object.Ref {
	if t := in.Spec.TLS; t != nil && t.ACME != nil {
		return recordRef(in.Spec.Host, t.ACME.Directory)
	}
	return object.Ref{}
}

// Exchange adds what an ingress node reports to a changeset, and returns the answer for the node.
func (x Cluster) Exchange(c *object.Changeset, node string, r object.ACMERequest) (out object.ACMEAnswer, err error) {
	ref, ingresses := recordRef(r.Host, r.Account.Directory), x.ingressesOf(r.Host)
	first := slices.IndexFunc(ingresses, func(in *object.Ingress) bool { return recordOf(in) == ref })
	if first < 0 {
		return out, object.Errorf(object.CodeInvalid, object.Ref{}, "no ingress gets a certificate for %s from %s", brief.Quote(r.Host), brief.Quote(r.Account.Directory))
	}
	if x.lender(ingresses[first]) != nil { // the node has not seen that in the status yet
		return object.ACMEAnswer{Wait: object.Duration(leaseCheck)}, nil
	}
	was, exists := state.Find[*object.ACMECertificate](x.State, ref)
	if !exists {
		was = &object.ACMECertificate{Meta: object.Meta{Kind: ref.Kind, Name: ref.Name}, Spec: object.ACMECertificateSpec{Host: r.Host, Directory: r.Account.Directory}}
	}
	next := *was
	stored := x.reveal(ref, was.Spec.Chain, was.Spec.Key)
	epoch := x.historyOf(ingresses[0]).Epoch
	if r.Epoch != 0 && r.Epoch != epoch { // the node was away while the host was destroyed
		r.Have = object.KeyPair{}
	}
	newer, err := supersedes(r, stored, holds(was.Spec.Order, node), x.Now)
	switch {
	case err != nil:
	case newer:
		next.Spec.Chain, next.Spec.Order = r.Have.Chain, object.ACMEOrder{Node: node}
		// A certificate from a node's disk does not have the new key that was requested.
		next.Spec.Order.Requested = was.Spec.Order.Requested && !holds(was.Spec.Order, node)
		next.Spec.Key, err = x.Keys.Seal(ref, object.TLSKey, r.Have.Key)
	case stored != r.Have:
		out.Current = stored
	default:
		out, err = x.advance(&next.Spec.Order, node, r, x.dnsChallengeOf(ingresses[first]))
	}
	if x.recordsHosts() {
		out.Epoch, out.Test, out.Renew = epoch, x.testChallenge(r.Host), next.Spec.Order.Requested
	}
	switch {
	case err != nil || !newer && next.Spec.Order == was.Spec.Order:
	case exists:
		c.Update(was, &next)
	default:
		c.Create(&next)
	}
	return out, err
}

// supersedes reports whether a node's certificate replaces the stored one. If both begin at the same time,
// it does so only if the node has just ordered it.
func supersedes(r object.ACMERequest, stored object.KeyPair, ordered bool, now time.Time) (bool, error) {
	if r.Have == stored || r.Have == (object.KeyPair{}) {
		return false, nil
	}
	offered, err := leafOf(r.Have)
	if err == nil {
		err = offered.VerifyHostname(r.Host)
	}
	if err == nil && offered.NotBefore.After(now.Add(clockSlack)) {
		err = fmt.Errorf("it is not valid before %s", brief.Time(offered.NotBefore))
	}
	if err != nil {
		return false, object.Errorf(object.CodeInvalid, object.Ref{}, "the certificate for %s cannot be used: %w", r.Host, err)
	}
	current, _ := leafOf(stored) // nil if there is none
	return current == nil || offered.NotBefore.After(current.NotBefore) || ordered && offered.NotBefore.Equal(current.NotBefore), nil
}

func leafOf(p object.KeyPair) (*x509.Certificate, error) {
	c, err := tls.X509KeyPair([]byte(p.Chain), []byte(p.Key))
	return c.Leaf, err
}
