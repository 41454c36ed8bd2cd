package object

import "strconv"

// Hostname returns the host name of a pod with a network of its own, given its template.
func (p *Pod) Hostname(t *PodTemplate) string {
	switch {
	case t.Hostname != "":
		return t.Hostname
	case t.Subdomain != "" && p.Owner.Kind == KindJob:
		return p.Owner.Name + "-" + strconv.Itoa(p.Spec.Ordinal)
	}
	return p.Name
}

func (t *PodTemplate) checkSubdomain(c *checker, at *step) {
	switch {
	case t.Subdomain == "":
	case !IsName(t.Subdomain):
		c.fail(at.to("subdomain"), "Invalid name", "%q is not the name of a service. Use lowercase letters, digits and hyphens.", t.Subdomain)
	case t.HostNetwork:
		c.fail(at.to("subdomain"), "Not with host_network", "The pod has the host name of its node. Remove subdomain.")
	case t.Hostname != "" && !IsName(t.Hostname):
		c.fail(at.to("hostname"), "Invalid name", "With subdomain, %q has to be one DNS label. Use lowercase letters, digits and hyphens.", t.Hostname)
	}
}
