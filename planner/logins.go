package planner

import (
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfAmbiguousLogins warns of registry secrets that nodes do not use, because it is unclear which registry they are
// for. It includes the unchanged workloads of the plan's stacks, which fail only when a node lacks their image.
func (c *check) warnOfAmbiguousLogins(v *state.Snapshot, p *object.Plan) {
	for w := range writtenBy[object.Workload](p) {
		c.checkLogins(w)
	}
	for _, stack := range p.Stacks() {
		for _, k := range object.Workloads() {
			if k == object.KindPod {
				continue // a stack can have very many, and a declared pod stays on the node that has its image
			}
			for w := range state.All[object.Workload](v, k, state.OfStack(stack)) {
				if _, changed := c.after.Changed[w.Ref()]; !changed && w.Head().Owner.IsZero() {
					c.checkLogins(w)
				}
			}
		}
	}
}

func (c *check) checkLogins(w object.Workload) {
	t := w.Template()
	if t == nil {
		return
	}
	for _, name := range t.Logins() {
		secret := c.after.Get(object.Ref{Kind: object.KindSecret, Namespace: w.Head().Namespace, Name: name})
		if hosts := t.Registries(); secret != nil && len(hosts) > 1 && object.LacksText(secret, object.RegistryHost) != "" {
			c.warn(w.Ref(), "", "Ambiguous registry secret", "The pod has images of %s, and the secret %s does not say which registry it is for, so nodes pull without it. Add the key %q with that host to the secret.",
				strings.Join(hosts, " and "), name, object.RegistryHost)
		}
	}
}

// describePulls says what the change of a secret does if pods pull their images with it.
func (d *differ) describePulls(secret object.Ref) string {
	for r := range d.v.Readers(secret, object.KindTemplate) {
		if t, ok := state.Find[*object.Template](d.v, r); ok && t.Spec.OnlyPullsWith(secret) {
			return "; nodes use it from their next pull"
		}
	}
	return ""
}
