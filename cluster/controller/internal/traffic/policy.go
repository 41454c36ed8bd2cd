package traffic

import (
	"maps"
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
	}
	specs := []object.NetworkPolicySpec{all}
	for _, x := range p.Status.Versions {
		if all.Selector = x.Spec.Selector; !slices.ContainsFunc(specs, func(s object.NetworkPolicySpec) bool { return maps.Equal(s.Selector, all.Selector) }) {
			specs = append(specs, all)
		}
	}
	return specs
}

// hasVersion reports whether a specification is among the versions of a policy in transition.
func hasVersion(p *object.NetworkPolicy, spec *object.NetworkPolicySpec) bool {
	return containsSpec(p.Status.Versions, spec)
}

func containsSpec(versions []object.NetworkPolicyVersion, spec *object.NetworkPolicySpec) bool {
	return slices.ContainsFunc(versions, func(x object.NetworkPolicyVersion) bool { return object.Digest(&x.Spec) == object.Digest(spec) })
}

// AdmitOldPeers puts the policies that a changeset creates into transition if their peers have yet to get the labels
// that they select.
func AdmitOldPeers(w *reconcile.Work, revisions func() []*object.Revision) {
	r := sync.OnceValue(func() release { return newRelease(w.State, revisions()) })
	for _, c := range w.Changes.Changes {
		p, ok := c.Object.Object.(*object.NetworkPolicy)
		if !ok || c.Op != object.OpCreate || len(p.Status.Versions) > 0 {
			continue
		}
		if old := r().relabelled(w.State, p.Namespace, p.Spec, false); old != nil {
			p.Status.Versions = []object.NetworkPolicyVersion{old[0], {Since: r().index, Spec: p.Spec}}
		}
	}
}

// withNewPeers adds to the versions of a policy those that admit the new pods of their peers. Each version counts,
// because servers from before a superseded release may still listen on its ports.
func (r release) withNewPeers(v *state.Snapshot, namespace string, versions []object.NetworkPolicyVersion) []object.NetworkPolicyVersion {
	all := slices.Clip(versions)
	for _, old := range versions {
		for _, x := range r.relabelled(v, namespace, old.Spec, true) {
			if !containsSpec(all, &x.Spec) {
				all = append(all, x)
			}
		}
	}
	return all
}

// relabelled returns a version of a policy for the new pods of its peers if the policy is the old one, and vice versa.
func (r release) relabelled(v *state.Snapshot, namespace string, of object.NetworkPolicySpec, isOld bool) []object.NetworkPolicyVersion {
	spec := object.NetworkPolicySpec{Selector: of.Selector, Isolate: of.Isolate}
	for _, rule := range of.Ingress {
		if rule.From = r.otherPeers(v, namespace, rule.From, isOld); len(rule.From) > 0 {
			spec.Ingress = append(spec.Ingress, rule)
		}
	}
	for _, rule := range of.Egress {
		if rule.To = r.otherPeers(v, namespace, rule.To, isOld); len(rule.To) > 0 {
			spec.Egress = append(spec.Egress, rule)
		}
	}
	if len(spec.Ingress)+len(spec.Egress) == 0 {
		return nil
	}
	return []object.NetworkPolicyVersion{{Spec: spec}}
}

// otherPeers leaves out the labels that an unrelated workload has, too.
func (r release) otherPeers(v *state.Snapshot, namespace string, peers []object.PolicyPeer, isOld bool) (out []object.PolicyPeer) {
	for _, name := range slices.Sorted(maps.Keys(r.namespaces)) {
		ns, _ := state.Find[*object.Namespace](v, object.Ref{Kind: object.KindNamespace, Name: name})
		for _, q := range peers {
			for _, x := range slices.Compact(slices.Concat(r.candidates(name, q.Selector), r.leftovers[name])) {
				selected, others := x.after, x.outgoing
				if isOld {
					selected, others = others, selected
				}
				isUnrelated := func(pod *object.Pod) bool { return v.WorkloadOf(pod) != x.workload && v.WorkloadOf(pod) != x.former }
				if len(others) > 0 && object.HasLabels(selected, q.Selector) && !object.HasLabels(others, q.Selector) &&
					q.Covers(namespace, name, ns) && !slices.ContainsFunc(slices.Collect(v.PodsWith(name, others)), isUnrelated) {
					out = append(out, object.PolicyPeer{Namespaces: []string{name}, Selector: others})
				}
			}
		}
	}
	return out
}
