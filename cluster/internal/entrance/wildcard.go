package entrance

import (
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

func wildcardOf(host string) string {
	_, domain, _ := strings.Cut(host, ".")
	return "*." + domain
}

// lenderOf returns the ingress whose certificate serves another one in place of an order, or nil. wildcards are the
// ingresses of the wildcard above its host, in the order of their precedence. in may be nil.
func lenderOf(in *object.Ingress, wildcards []*object.Ingress) *object.Ingress {
	if in == nil || recordOf(in).IsZero() || in.DNSChallenge() != nil {
		return nil
	}
	for _, w := range wildcards {
		if w.Spec.TLS != nil && w.SharesWith(in.Namespace) {
			return w
		}
	}
	return nil
}

func (x Cluster) lender(in *object.Ingress) *object.Ingress {
	return lenderOf(in, x.ingressesOf(wildcardOf(in.Spec.Host)))
}

// borrow replaces the source of a host with that of its wildcard, if that is shared with it.
func (x Cluster) borrow(own source, wildcards []*object.Ingress, known object.KeyPair) source {
	lender := lenderOf(own.ingress, wildcards)
	if lender == nil {
		return own
	}
	s := x.sourceOfHost(wildcards, known)
	s.ingress, s.status.Source, s.status.Wildcard = own.ingress, own.status.Source, lender.Spec.Host
	if s.status.Failure != "" { // the cause is for those who may read the other namespace
		s.status.Failure = "the shared certificate of " + lender.Spec.Host + " cannot be obtained; its ingress has the cause"
	}
	return s
}
