package traffic

import (
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// PolicySpecs returns what a policy allows. In transition, the pods of each version get the rules of all versions,
// because old and new clients call old and new servers. A change by hand overrides the versions.
func PolicySpecs(p *object.NetworkPolicy) []object.NetworkPolicySpec {
	if !hasVersion(p, &p.Spec) {
		return []object.NetworkPolicySpec{p.Spec}
	}
	all := p.Spec
	all.Ingress, all.Egress = nil, nil
	for _, x := range p.Status.Versions {
		all.Ingress, all.Egress = append(all.Ingress, x.Spec.Ingress...), append(all.Egress, x.Spec.Egress...)
		for _, y := range p.Status.Versions {
			for i, rule := range x.Spec.Ingress {
				if isRelabelled(x.Spec.Ingress, y.Spec.Ingress, i) {
					all.Ingress = append(all.Ingress, object.IngressRule{From: rule.From, Ports: y.Spec.Ingress[i].Ports})
				}
			}
		}
	}
	specs := []object.NetworkPolicySpec{all}
	for _, x := range p.Status.Versions {
		if all.Selector = x.Spec.Selector; !slices.ContainsFunc(specs, func(s object.NetworkPolicySpec) bool { return maps.Equal(s.Selector, all.Selector) }) {
			specs = append(specs, all)
		}
	}
	return specs
}

// isRelabelled reports whether a rule of two versions is about the same peers with other labels: their selectors differ,
// but keep a label in common. The peers of one rule must never get the ports of another.
func isRelabelled(a, b []object.IngressRule, i int) bool {
	has := func(rules []object.IngressRule, peers []object.PolicyPeer) bool {
		return slices.ContainsFunc(rules, func(r object.IngressRule) bool { return reflect.DeepEqual(r.From, peers) })
	}
	return len(a) == len(b) && !has(a, b[i].From) && !has(b, a[i].From) && slices.EqualFunc(a[i].From, b[i].From, func(x, y object.PolicyPeer) bool {
		for key, value := range x.Selector {
			if y.Selector[key] == value {
				y.Selector = x.Selector
			}
		}
		return reflect.DeepEqual(x, y)
	})
}

// hasVersion reports whether a specification is among the versions of a policy in transition.
func hasVersion(p *object.NetworkPolicy, spec *object.NetworkPolicySpec) bool {
	return slices.ContainsFunc(p.Status.Versions, func(x object.NetworkPolicyVersion) bool { return object.Digest(&x.Spec) == object.Digest(spec) })
}

// AdmitOldPeers puts the policies that a changeset creates into transition if their peers have yet to get the labels
// that they select. It admits the old labels only if no other workload has them.
func AdmitOldPeers(w *reconcile.Work, revisions func() []*object.Revision) {
	r := sync.OnceValue(func() release { return newRelease(w.State, revisions()) })
	for _, c := range w.Changes.Changes {
		p, ok := c.Object.Object.(*object.NetworkPolicy)
		if !ok || c.Op != object.OpCreate || len(p.Status.Versions) > 0 {
			continue
		}
		old := p.Spec
		old.Ingress, old.Egress = nil, nil
		for _, rule := range p.Spec.Ingress {
			if rule.From = r().oldPeers(w.State, p, rule.From); len(rule.From) > 0 {
				old.Ingress = append(old.Ingress, rule)
			}
		}
		for _, rule := range p.Spec.Egress {
			if rule.To = r().oldPeers(w.State, p, rule.To); len(rule.To) > 0 {
				old.Egress = append(old.Egress, rule)
			}
		}
		if len(old.Ingress)+len(old.Egress) > 0 {
			p.Status.Versions = []object.NetworkPolicyVersion{{Spec: old}, {Since: r().index, Spec: p.Spec}}
		}
	}
}

func (r release) oldPeers(v *state.Snapshot, p *object.NetworkPolicy, peers []object.PolicyPeer) (out []object.PolicyPeer) {
	for _, name := range slices.Sorted(maps.Keys(r.namespaces)) {
		ns, _ := state.Find[*object.Namespace](v, object.Ref{Kind: object.KindNamespace, Name: name})
		for _, q := range peers {
			for _, x := range slices.Compact(r.selected(name, q.Selector)) {
				isOthers := func(pod *object.Pod) bool { return v.WorkloadOf(pod) != x.workload }
				if len(x.before) > 0 && !object.HasLabels(x.before, q.Selector) && q.Covers(p.Namespace, name, ns) && !slices.ContainsFunc(slices.Collect(v.PodsWith(name, x.before)), isOthers) {
					out = append(out, object.PolicyPeer{Namespaces: []string{name}, Selector: x.before})
				}
			}
		}
	}
	return out
}
