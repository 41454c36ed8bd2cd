package review

import (
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfAmbiguousLogins warns of registry secrets that nodes do not use, because it is unclear which registry they are
// for. It includes the unchanged workloads of the plan's stacks, which fail only when a node lacks their image.
func (rv *reviewer) warnOfAmbiguousLogins(v *state.Snapshot, p *object.Plan) {
	for w := range query.WrittenBy[object.Workload](p) {
		rv.checkLogins(w)
	}
	for _, stack := range p.Stacks() {
		for _, k := range object.Workloads() {
			if k == object.KindPod {
				continue // a stack can have very many, and a declared pod stays on the node that has its image
			}
			for w := range state.All[object.Workload](v, k, state.OfStack(stack)) {
				if _, changed := rv.after.Changed[w.Ref()]; !changed && w.Head().Owner.IsZero() {
					rv.checkLogins(w)
				}
			}
		}
	}
}

func (rv *reviewer) checkLogins(w object.Workload) {
	t := w.Template()
	if t == nil {
		return
	}
	for _, name := range t.Logins() {
		secret := rv.after.Get(object.Ref{Kind: object.KindSecret, Namespace: w.Head().Namespace, Name: name})
		if hosts := t.Registries(); secret != nil && len(hosts) > 1 && object.LacksText(secret, object.RegistryHost) != "" {
			rv.warn(w.Ref(), "", "Ambiguous registry secret", "The pod has images of %s, and the secret %s does not say which registry it is for, so nodes pull without it. Add the key %q with that host to the secret.",
				strings.Join(hosts, " and "), name, object.RegistryHost)
		}
	}
}
