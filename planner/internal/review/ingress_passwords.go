package review

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfPlainPasswords warns of an ingress that protects a path of an HTTPS site, but lacks the site's redirect. HTTPS
// works for that path too, so the mistake is otherwise invisible.
func (rv *reviewer) warnOfPlainPasswords(_ *state.Snapshot, p *object.Plan) {
	for in := range query.WrittenBy[*object.Ingress](p) {
		if in.Spec.BasicAuth != nil && in.Spec.TLS == nil && rv.redirects(in.Spec.Host) {
			rv.warn(in.Ref(), "basic_auth", "Passwords are accepted over plain HTTP", "The redirect to HTTPS covers only the ingress that has the tls block. Copy that block into this ingress.")
		}
	}
}

// redirects reports whether some ingress of a host redirects to HTTPS.
func (rv *reviewer) redirects(host string) bool {
	return slices.ContainsFunc(overlay.List[*object.Ingress](rv.after, object.KindIngress), func(in *object.Ingress) bool {
		return in.Spec.Host == host && in.Spec.TLS != nil && in.Spec.TLS.Redirect
	})
}
