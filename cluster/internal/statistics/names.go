package statistics

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// subjectOf returns the ingress or workload for which a node's sample counts. An ingress node only guesses the owner of
// a pod from its name, and a replica set may be gone by now. The longest prefix that names a workload then decides.
func subjectOf(v *state.Snapshot, of object.Ref) (object.Ref, bool) {
	if o, ok := v.Get(of); ok {
		return workloadOf(o), true
	}
	if of.Kind != object.KindReplicaSet {
		return of, false
	}
	kinds := []object.Kind{object.KindStatefulSet, object.KindPod, object.KindDaemonSet, object.KindDeployment}
	for name := of.Name; name != ""; name = name[:max(0, strings.LastIndexByte(name, '-'))] {
		for _, kind := range kinds {
			if o, ok := v.Get(object.Ref{Kind: kind, Namespace: of.Namespace, Name: name}); ok {
				return workloadOf(o), true
			}
		}
	}
	return of, false
}

func workloadOf(o object.Object) object.Ref {
	if owner := o.Head().Owner; owner.Kind.Owns() != "" {
		return owner
	}
	return o.Ref()
}

// NamesOf returns the name of an object, and its former names in the same namespace as far as its stack's revisions
// record them.
func NamesOf(v *state.Snapshot, o object.Object) []Name {
	names := []Name{{Ref: o.Ref()}}
	if o.Head().Stack == "" {
		return names
	}
	newestFirst := func(a, b *object.Revision) int { return b.Spec.Number - a.Spec.Number }
	for _, r := range slices.SortedFunc(state.All[*object.Revision](v, object.KindRevision, state.OfStack(o.Head().Stack)), newestFirst) {
		later := names[len(names)-1].Ref
		for i := range r.Spec.Changes {
			if c := &r.Spec.Changes[i]; c.Ref == later && c.From.Namespace == later.Namespace {
				names = append(names, Name{Ref: c.From, Until: r.Status.Ended})
			}
		}
	}
	return names
}
