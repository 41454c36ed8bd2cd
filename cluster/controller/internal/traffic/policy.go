package traffic

import (
	"maps"
	"reflect"
	"slices"

	"github.com/berthdev/berth/cluster/object"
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
