package object

import (
	"fmt"
	"slices"
	"strings"
)

// longestAlias leaves room in a DNS name of 253 characters for the search domain of any namespace.
const longestAlias = 253 - len("..svc."+ClusterDomain) - 63

var aliasLabel = onDemand(`^[a-z0-9_]([-a-z0-9_]{0,61}[a-z0-9_])?$`)

// AliasNames returns the aliases as DNS compares them: in lower case, sorted, and each once.
func (s *ServiceSpec) AliasNames() []string {
	var out []string
	for _, a := range s.Aliases {
		out = append(out, strings.ToLower(a))
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func (s *ServiceSpec) checkAliases(c *checker, at *step) {
	for i, alias := range s.Aliases {
		here := &step{up: at, name: "aliases", index: i + 1}
		name := strings.ToLower(alias)
		under := func(domain string) bool { return name == domain || strings.HasSuffix(name, "."+domain) }
		switch {
		case len(name) != len(alias) || slices.ContainsFunc(strings.Split(name, "."), func(l string) bool { return !aliasLabel().MatchString(l) }):
			c.fail(here, "Invalid alias", "%q is not a host name. Use letters, digits, underscores and inner hyphens, in parts of up to 63 characters with dots between them.", alias)
		case len(name) > longestAlias:
			c.fail(here, "Invalid alias", "The alias has %d characters; the limit is %d.", len(name), longestAlias)
		case strings.Trim(name, "0123456789.") == "":
			c.fail(here, "Invalid alias", "Programs read %q as an IP address and do not look it up. Use a name with a letter.", alias)
		case under(ClusterDomain) || under("arpa") || under("localhost"):
			c.fail(here, "Reserved alias", "%q cannot be an alias, because the names in %s, arpa and localhost are reserved.", alias, ClusterDomain)
		case strings.EqualFold(name, strings.TrimSuffix(s.ExternalName, ".")):
			c.fail(here, "Alias refers to itself", "%q is also the external_name of the service. Remove the alias.", alias)
		}
	}
}

// Conflict is a name or port that an object cannot have because of another claim.
type Conflict struct {
	Ref             Ref // the changed object
	Path            string
	Summary, Detail string
}

// AliasConflicts returns the DNS names that a changed service shares with another service of its namespace.
func AliasConflicts(services []*Service, changed func(Ref) bool) []Conflict {
	type name struct{ namespace, alias string }
	holders := map[name][]*Service{}
	for _, s := range services {
		for _, a := range s.Spec.AliasNames() {
			holders[name{s.Namespace, a}] = append(holders[name{s.Namespace, a}], s)
		}
	}
	if len(holders) == 0 {
		return nil
	}
	var out []Conflict
	// report blames the service with the alias if both have changed.
	report := func(dnsName string, aliased, other *Service, otherPath, otherHas string) {
		const summary = "Two services claim one name"
		switch {
		case aliased.Ref() == other.Ref():
		case changed(aliased.Ref()):
			out = append(out, Conflict{aliased.Ref(), "aliases", summary, fmt.Sprintf("%q is already %s of %s. Remove the alias, or choose another one.", dnsName, otherHas, claimant(other))})
		case changed(other.Ref()):
			out = append(out, Conflict{other.Ref(), otherPath, summary, fmt.Sprintf("%q is already an alias of %s. Remove that alias, or choose another name.", dnsName, claimant(aliased))})
		}
	}
	for _, s := range services {
		for _, aliased := range holders[name{s.Namespace, s.Name}] {
			report(s.Name, aliased, s, "", "the name")
		}
		for _, a := range s.Spec.AliasNames() {
			for _, earlier := range holders[name{s.Namespace, a}] {
				if earlier == s {
					break
				}
				report(a, s, earlier, "aliases", "an alias")
			}
		}
	}
	return out
}

// claimant names an object and the stack in which it can be changed.
func claimant(o Object) string {
	if stack := o.Head().Stack; stack != "" {
		return fmt.Sprintf("%s (stack %s)", o.Ref(), stack)
	}
	return o.Ref().String()
}
