package rights

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Grantees returns warnings about the identities of a plan's grants: names that do not exist yet,
// others who get the rights of a workload, and rights that the author takes away from itself.
func (x *View) Grantees(p *object.Plan) object.Diagnostics {
	var out object.Diagnostics
	warn := func(c *object.PlannedChange, path, summary, detail string) {
		out = append(out, object.Diagnostic{Severity: object.SeverityWarning, Address: c.Address, Path: path, Summary: summary, Detail: detail})
	}
	if !slices.ContainsFunc(p.Changes, func(c object.PlannedChange) bool {
		return c.Ref.Kind == object.KindGrant || c.Ref.Kind == object.KindResourceType
	}) {
		return nil
	}
	known, grants := identitiesOf(x.v, p), x.grantsAfter(p)
	for i := range p.Changes {
		c := &p.Changes[i]
		if text := grants.controllerWarning(c, x.now); text != "" {
			warn(c, "controller", "Others get these rights, too", text)
		}
		before, _ := c.Before.Object.(*object.Grant)
		after, _ := c.After.Object.(*object.Grant)
		if after != nil {
			var missing []string
			for _, name := range after.Spec.To {
				if why := known.lacks(name); why != "" {
					missing = append(missing, name+" ("+why+")")
				}
			}
			if len(missing) > 0 {
				warn(c, "to", "Nothing has this name yet", "The grant waits for "+object.Listed(missing, "", "")+".")
			}
			if absent := x.absent(after.Spec.Namespaces, p); len(absent) > 0 {
				warn(c, "namespaces", "No such namespace", "The grant waits for "+object.Listed(absent, "", "")+".")
			}
			if after.Spec.Ended(x.now) {
				warn(c, "until", "The grant has ended", "It ended at "+after.Spec.Until+" UTC, and gives nothing.")
			}
			for _, name := range after.Spec.To {
				if r, ok := workload(name); ok && known.anonymous(r) {
					warn(c, "to", "Pods without an identity", fmt.Sprintf("%s cannot use %s: its pods have no certificate. Add identity = true to its pod block.", name, c.Address))
				}
				if text := grants.writers(name, after, x.now); text != "" {
					warn(c, "to", "Others get these rights, too", text)
				}
			}
		}
		if before != nil && givenTo(before, x.who.Names) && !x.all {
			if text := x.loses(before, grants); text != "" {
				warn(c, "", "Plan removes your own permission", text)
			}
		}
	}
	return out
}

// absent returns the namespaces of a grant that neither exist nor are created by the plan. It
// leaves out those that the identity may not know of.
func (x *View) absent(namespaces []string, p *object.Plan) []string {
	return slices.DeleteFunc(slices.Clone(namespaces), func(n string) bool {
		r := object.Ref{Kind: object.KindNamespace, Name: n}
		_, exists := x.v.Get(r)
		return exists || strings.HasSuffix(n, "*") || n == object.DefaultNamespace || !x.readsKind(r.Kind, n) ||
			slices.ContainsFunc(p.Changes, func(c object.PlannedChange) bool { return c.Ref == r && !c.After.IsZero() })
	})
}

// grantsAfter returns the grants after a plan.
func (x *View) grantsAfter(p *object.Plan) *Grants {
	var all []*object.Grant
	changes := map[object.Ref]bool{}
	for i := range p.Changes {
		c := &p.Changes[i]
		changes[c.Ref] = true
		if g, ok := c.After.Object.(*object.Grant); ok {
			all = append(all, g)
		}
	}
	for g := range state.All[*object.Grant](x.v, object.KindGrant) {
		if !changes[g.Ref()] {
			all = append(all, g)
		}
	}
	return NewGrants(all)
}

// writers returns who else has the rights of a workload because they may write it, besides the
// names of the grant.
func (g *Grants) writers(name string, of *object.Grant, now time.Time) string {
	r, ok := workload(name)
	if !ok {
		return ""
	}
	names := slices.DeleteFunc(people(g.Holders(on(object.MayWrite, r), now)), func(n string) bool {
		return slices.Contains(of.Spec.To, n) || g.include(n, of, now)
	})
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("%s write %s, and so what its pods do with them.", object.Listed(names, "may", "may"), name)
}

// include reports whether a name has all rights of a grant by other grants.
func (g *Grants) include(name string, of *object.Grant, now time.Time) bool {
	held := slices.DeleteFunc(slices.Clone(g.Of(name)), func(x *object.Grant) bool { return x.Name == of.Name })
	return !slices.ContainsFunc(rightsOf(&of.Spec), func(r object.Right) bool { return decide(held, r, now, true).By == nil })
}

// loses returns what the identity can no longer do after one of its grants was changed or deleted.
func (x *View) loses(before *object.Grant, grants *Grants) string {
	left := grants.Of(x.who.Names...)
	for _, right := range rightsOf(&before.Spec) {
		if decide([]*object.Grant{before}, right, x.now, true).By == nil || decide(left, right, x.now, true).By != nil {
			continue
		}
		right.May = object.MayGrant
		others := slices.DeleteFunc(people(grants.Holders(right, x.now)), func(n string) bool { return slices.Contains(x.who.Names, n) })
		if len(others) == 0 {
			others = []string{"administrators"}
		}
		return fmt.Sprintf("After this you no longer have %s in %s, unless %s it back.", before.Spec.May, place(right.Namespace), object.Listed(others, "gives", "give"))
	}
	return ""
}

// workload returns the workload that a name of a grant stands for.
func workload(name string) (object.Ref, bool) {
	part := strings.Split(name, "/")
	if len(part) != 3 || isOpen(name) || !slices.Contains(object.Workloads(), object.Kind(part[0])) {
		return object.Ref{}, false
	}
	return object.Ref{Kind: object.Kind(part[0]), Namespace: part[1], Name: part[2]}, true
}

// identities has the identities that exist, or will exist after a plan.
type identities struct {
	people  map[string]bool // with certificates and tokens, expired ones included
	logins  map[string]bool // PROVIDER and PROVIDER/LOGIN
	objects func(object.Ref) object.Object
}

// anonymous reports whether a workload exists whose pods have no identity.
func (x *identities) anonymous(r object.Ref) bool {
	t := object.TemplateOf(x.objects(r))
	return t != nil && !t.Identity
}

func identitiesOf(v *state.Snapshot, p *object.Plan) *identities {
	out := &identities{people: map[string]bool{}, logins: map[string]bool{}}
	for c := range state.All[*object.Certificate](v, object.KindCertificate) {
		out.people[c.Spec.Holder] = true
	}
	for t := range state.All[*object.Token](v, object.KindToken) {
		if t.Spec.Namespace != "" {
			out.people["token/"+t.Spec.Namespace+"/"+t.Spec.Name] = true
		} else {
			out.people[t.Spec.Name] = true
		}
	}
	add := func(provider *object.IdentityProvider) {
		out.logins[provider.Name] = true
		for _, l := range provider.Spec.Logins {
			out.logins[provider.Name+"/"+l.Name] = true
		}
	}
	planned := map[object.Ref]object.Object{} // nil: deleted
	for i := range p.Changes {
		c := &p.Changes[i]
		planned[c.Ref] = c.After.Object
		if provider, ok := c.After.Object.(*object.IdentityProvider); ok {
			add(provider)
		}
	}
	for provider := range state.All[*object.IdentityProvider](v, object.KindIdentityProvider) {
		if after, changes := planned[provider.Ref()]; !changes || after != nil {
			add(provider)
		}
	}
	out.objects = func(r object.Ref) object.Object {
		if after, changes := planned[r]; changes {
			return after
		}
		o, ok := v.Get(r)
		if p, isPod := o.(*object.Pod); ok && isPod {
			return v.Expand(p)
		}
		return o
	}
	return out
}

// lacks returns what has to be created for a name of a grant; empty if it exists, or if the name is
// a pattern.
func (x *identities) lacks(name string) string {
	login, isLogin := strings.CutPrefix(name, "login/")
	switch {
	case isLogin:
		part := strings.SplitN(login, "/", 3)
		if len(part) < 2 || isOpen(part[0]) {
			return ""
		}
		if !x.logins[part[0]] {
			return "an identity_provider " + part[0]
		}
		of, _, _ := strings.Cut(part[1], "@")
		if !isOpen(of) && !x.logins[part[0]+"/"+of] {
			return "a login " + of + " in identity_provider." + part[0]
		}
	case isOpen(name), x.people[name]:
	case strings.HasPrefix(name, "token/"):
		part := strings.Split(name, "/")
		return "berth token create --name " + part[2] + " -n " + part[1]
	default:
		if r, ok := workload(name); !ok {
			return "berth token create --name " + name
		} else if x.objects(r) == nil {
			return "a workload"
		}
	}
	return ""
}
