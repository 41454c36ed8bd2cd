package object

import (
	"path"
	"slices"
	"strings"
)

// SharesWith reports whether the ingresses of a namespace may use the hosts and the certificate of a wildcard.
func (o *Ingress) SharesWith(namespace string) bool {
	return slices.ContainsFunc(o.Spec.ShareWith, func(pattern string) bool {
		matches, _ := path.Match(pattern, namespace) // checkSharing allows only valid patterns
		return matches
	})
}

// HasForm implements schema.Formed. Before format 6, tls needed a host.
func (i IngressSpec) HasForm(form string) bool { return form == "hostless" && i.Host == "" }

func (i *IngressSpec) checkTLS(c *checker, at *step) {
	t, here := i.TLS, at.to("tls")
	isWildcard := strings.HasPrefix(i.Host, "*.")
	switch {
	case (t.Secret == "") == (t.ACME == nil):
		c.fail(here, "Not one certificate", "tls must have exactly one of secret = … and acme { … }.")
	case t.ACME == nil:
	case i.Host == "":
		c.fail(at.to("host"), "Missing attribute", "A certificate is for a host: \"host\" is needed with acme. To serve all other hosts, use tls { secret = … }.")
	case isWildcard && t.ACME.DNS == nil:
		c.fail(here.to("acme"), "No certificate for a wildcard", "A CA validates a wildcard only through DNS. Add a dns block to acme, name the hosts, or use a secret.")
	}
}

func (i *IngressSpec) checkSharing(c *checker, at *step) {
	if len(i.ShareWith) > 0 && !strings.HasPrefix(i.Host, "*.") {
		c.fail(at.to("share_with"), "Superfluous attribute", "Only a wildcard host, such as \"*.preview.example\", can be shared. Remove share_with.")
	}
	c.namespacePatterns(i.ShareWith, at.to("share_with"))
}
