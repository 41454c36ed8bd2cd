package planner

import "github.com/berthdev/berth/cluster/object"

// warnOfPlainPasswords warns of an ingress that protects a path of an HTTPS site, but lacks the site's redirect. HTTPS
// works for that path too, so the mistake is otherwise invisible.
func (c *check) warnOfPlainPasswords(p *object.Plan) {
	redirects := map[string]bool{}
	for _, in := range rivals[*object.Ingress](c, p) {
		if in.Spec.TLS != nil && in.Spec.TLS.Redirect {
			redirects[in.Spec.Host] = true
		}
	}
	for in := range writtenBy[*object.Ingress](p) {
		if in.Spec.BasicAuth != nil && in.Spec.TLS == nil && redirects[in.Spec.Host] {
			c.warn(in.Ref(), "basic_auth", "Passwords are accepted over plain HTTP", "The redirect to HTTPS covers only the ingress that has the tls block. Copy that block into this ingress.")
		}
	}
}
