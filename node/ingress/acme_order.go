package ingress

import (
	"context"
	"errors"
	"net/http"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/dnschallenge"
)

// obtain orders a certificate with the host's challenge. grant is the masters' answer to the claim. The error is for users.
func (r *renewal) obtain(ctx context.Context, via http.RoundTripper, grant object.ACMEAnswer) (object.KeyPair, error) {
	if grant.DNS != (object.DNSAccess{}) {
		return r.obtainByDNS(ctx, via, grant.DNS)
	}
	if r.usesDNS.Load() && !grant.Granted {
		return object.KeyPair{}, errors.New("the DNS challenge needs its token from the masters, which give it only to nodes with the label berth/ingress")
	}
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	solvers := map[string]acmez.Solver{acme.ChallengeTypeHTTP01: solver{r, grant.Granted}}
	pair, err := r.issuer.obtain(ctx, via, r.account, r.host, r.served.Load(), solvers)
	if err != nil {
		return pair, errors.New(explainOrder(err, "the host must lead to port 80 of the ingress nodes, or to a CDN that accepts their self-signed certificate"))
	}
	return pair, nil
}

func (r *renewal) obtainByDNS(ctx context.Context, via http.RoundTripper, access object.DNSAccess) (object.KeyPair, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout+dnschallenge.Patience)
	defer cancel()
	s := dnschallenge.New(access, r.issuer.http)
	pair, err := r.issuer.obtain(ctx, via, r.account, r.host, r.served.Load(), map[string]acmez.Solver{acme.ChallengeTypeDNS01: s})
	switch {
	case err == nil:
		return pair, nil
	case s.Failure() != nil:
		return pair, s.Failure()
	}
	return pair, errors.New(explainOrder(err, s.Outcome()))
}
