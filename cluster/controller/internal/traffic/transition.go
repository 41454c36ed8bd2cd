package traffic

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// release has what the revisions of one plan change.
type release struct {
	index      uint64
	after      map[object.Ref]object.Object // services and policies, by their present names
	deleted    []object.Ref                 // the others
	workloads  map[label][]*replacement     // by the labels of their old and new pods, and by their namespace alone
	leftovers  map[string][]*replacement    // by namespace: the changes of labels that earlier releases have begun
	namespaces map[string]bool              // of both
}

type label struct{ namespace, key, value string }

// replacement has the labels of a workload's pods before and after a change. before is nil for a new workload.
type replacement struct {
	workload, former object.Ref // former is its old name, or the deleted workload that it replaces
	before, after    map[string]string
	outgoing         map[string]string             // the labels of former
	heirs            map[object.Kind]object.Object // a service and a policy that select its new pods
}

// BeginTransitions gives the services and network policies that some revisions are about to change their present
// and their desired version. earlier has the indexes of the unhealthy revisions that these supersede or revert,
// whose transitions go on.
func BeginTransitions(w *reconcile.Work, revisions []*object.Revision, earlier map[uint64]bool) {
	if w.State.Count(object.KindService)+w.State.Count(object.KindNetworkPolicy) == 0 {
		return
	}
	r := newRelease(w.State, revisions)
	for o := range w.State.InTransition() {
		if earlier[lastRequest(o)] && r.after[o.Ref()] == nil {
			r.after[o.Ref()] = o
		}
	}
	r.addHeirs(w.State)
	for _, ref := range slices.SortedFunc(maps.Keys(r.after), object.Ref.Compare) {
		switch now, _ := w.State.Get(ref); now := now.(type) {
		case *object.Service:
			reconcile.SetStatus(w, now, &now.Status, &object.ServiceStatus{Versions: r.ofService(now, r.after[ref].(*object.Service))})
		case *object.NetworkPolicy:
			reconcile.SetStatus(w, now, &now.Status, &object.NetworkPolicyStatus{Versions: r.ofPolicy(w.State, now, r.after[ref].(*object.NetworkPolicy))})
		}
	}
}

// InheritVersions gives a new service the versions of the one that it replaces, for the pods from before the release.
func InheritVersions(v *state.Snapshot, s *object.Service) {
	for o := range v.InTransition() {
		if old, ok := o.(*object.Service); ok && old.Namespace == s.Namespace && leadsAlike(old.Status.Versions[len(old.Status.Versions)-1], s) {
			for _, x := range old.Status.Versions {
				x.Name, x.Aliases = s.Name, s.Spec.AliasNames()
				s.Status.Versions = append(s.Status.Versions, x)
			}
			return
		}
	}
}

// EndTransitions ends all transitions except the open ones, by their stack and the index of their last revision.
func EndTransitions(w *reconcile.Work, open func(stack string, index uint64) bool) {
	for o := range w.State.InTransition() {
		if !open(o.Head().Stack, lastRequest(o)) {
			w.SetReason("the release that changed %s has ended", o.Ref().Address())
			w.Changes.SetStatus(o, nil)
		}
	}
}

// lastRequest returns the index of the newest version of an object in transition.
func lastRequest(o object.Object) uint64 {
	if s, ok := o.(*object.Service); ok {
		return s.Status.Versions[len(s.Status.Versions)-1].Since
	}
	versions := o.(*object.NetworkPolicy).Status.Versions
	return versions[len(versions)-1].Since
}

func newRelease(v *state.Snapshot, revisions []*object.Revision) release {
	r := release{
		index: revisions[0].Created, after: map[object.Ref]object.Object{},
		workloads: map[label][]*replacement{}, leftovers: map[string][]*replacement{}, namespaces: map[string]bool{},
	}
	for _, rev := range revisions {
		replaced := replacedIn(rev)
		for i := range rev.Spec.Changes {
			switch c := &rev.Spec.Changes[i]; {
			case c.Ref.Kind.HasPods() && !c.After.IsZero():
				r.addWorkload(v, c, replaced)
			case c.Ref.Kind != object.KindService && c.Ref.Kind != object.KindNetworkPolicy:
			case !c.After.IsZero():
				r.after[cmp.Or(c.From, c.Ref)] = c.After.Object
			case c.To.IsZero():
				r.deleted = append(r.deleted, c.Ref)
			}
		}
		for _, earlier := range v.RevisionsSinceHealthy(rev.Spec.Stack) {
			if earlier.Created < rev.Created {
				r.addLeftovers(v, earlier)
			}
		}
	}
	return r
}

func (r release) addWorkload(v *state.Snapshot, c *object.RevisionChange, replaced map[object.Ref]object.Ref) {
	x := &replacement{workload: c.Ref, former: cmp.Or(replaced[c.Ref], c.From, c.Ref), after: PodLabels(c.After.Object), heirs: map[object.Kind]object.Object{}}
	if now, ok := v.Get(x.former); ok {
		if x.outgoing = PodLabels(cmp.Or(c.Before.Object, now)); replaced[c.Ref].IsZero() {
			x.before = x.outgoing
		}
	}
	r.namespaces[c.Ref.Namespace] = true
	for _, labels := range []map[string]string{x.outgoing, x.after, {"": ""}} {
		for key, value := range labels {
			r.workloads[label{c.Ref.Namespace, key, value}] = append(r.workloads[label{c.Ref.Namespace, key, value}], x)
		}
	}
}

// addLeftovers notes the labels that an earlier revision has taken from its workloads, because pods may still have them.
// If it has changed version 1 to 2, and this release changes 2 to 3, pods of version 1 also give way to those of 3.
func (r release) addLeftovers(v *state.Snapshot, rev *object.Revision) {
	for i := range rev.Spec.Changes {
		c := &rev.Spec.Changes[i]
		now, exists := v.Get(c.Ref)
		if !exists || !c.Ref.Kind.HasPods() || c.Before.IsZero() {
			continue
		}
		x := &replacement{workload: c.Ref, former: c.Ref, outgoing: PodLabels(c.Before.Object), after: PodLabels(now)}
		if maps.Equal(x.outgoing, x.after) {
			continue
		}
		namespace := c.Ref.Namespace
		for _, next := range r.candidates(namespace, x.after) {
			if next.former == c.Ref {
				x.workload, x.after = next.workload, next.after
			}
		}
		r.leftovers[namespace], r.namespaces[namespace] = append(r.leftovers[namespace], x), true
	}
}

// addHeirs lets the services and policies that a release deletes follow their pods until then. Their desired version
// is that of the object which takes their place.
func (r release) addHeirs(v *state.Snapshot) {
	for _, ref := range slices.SortedFunc(maps.Keys(r.after), object.Ref.Compare) {
		for _, x := range r.selected(ref.Namespace, selectorsOf(r.after[ref])[0]) {
			if _, exists := v.Get(ref); !exists || x.heirs[ref.Kind] == nil && !slices.Contains(r.deleted, ref) {
				x.heirs[ref.Kind] = r.after[ref]
			}
		}
	}
	for _, ref := range r.deleted {
		o, _ := v.Get(ref)
		for _, selector := range selectorsOf(o) { // a superseded release may have changed the labels already
			for _, x := range r.candidates(ref.Namespace, selector) {
				if heir := x.heirs[ref.Kind]; heir != nil && len(selector) > 0 && object.HasLabels(x.before, selector) {
					r.after[ref] = object.Renamed(heir, ref)
				}
			}
		}
	}
}

// selectorsOf returns the selector of a service or policy, and then those of its versions.
func selectorsOf(o object.Object) (all []map[string]string) {
	if s, ok := o.(*object.Service); ok {
		all = append(all, s.Spec.Selector)
		for _, x := range s.Status.Versions {
			all = append(all, x.Selector)
		}
	} else if p, ok := o.(*object.NetworkPolicy); ok {
		for _, x := range PolicySpecs(p) {
			all = append(all, x.Selector)
		}
	}
	return all
}

// PodLabels returns the labels of a workload's pods.
func PodLabels(o object.Object) map[string]string {
	if p, ok := o.(*object.Pod); ok && len(p.Labels) > 0 {
		return p.Labels
	}
	t := object.TemplateOf(o)
	if t == nil {
		return o.Head().Labels
	}
	if set, ok := o.(*object.StatefulSet); ok {
		return object.UnionLabels(t.Labels, map[string]string{object.LabelSet: set.Name})
	}
	return t.Labels
}

// selected returns the changed workloads whose new pods a selector selects.
func (r release) selected(namespace string, selector map[string]string) []*replacement {
	return slices.DeleteFunc(slices.Clone(r.candidates(namespace, selector)), func(x *replacement) bool { return !object.HasLabels(x.after, selector) })
}

// candidates returns the changed workloads that have the rarest label of a selector.
func (r release) candidates(namespace string, selector map[string]string) []*replacement {
	fewest := r.workloads[label{namespace: namespace}]
	for key, value := range selector {
		if list := r.workloads[label{namespace, key, value}]; len(list) < len(fewest) {
			fewest = list
		}
	}
	return fewest
}

// follows reports whether a selector stays with a workload that changes. It does not if it switches to other pods,
// which has to happen at once and in its own wave.
func (r release) follows(namespace string, before, after map[string]string) bool {
	return slices.ContainsFunc(r.selected(namespace, after), func(x *replacement) bool {
		needed := !object.HasLabels(x.before, after) || !object.HasLabels(x.after, before)
		return x.before != nil && object.HasLabels(x.before, before) && (needed || maps.Equal(before, after))
	})
}

// followsPods is follows that also holds if the selector turns to a new workload.
func (r release) followsPods(namespace string, before, after map[string]string) bool {
	return r.follows(namespace, before, after) || len(after) > 0 && slices.ContainsFunc(r.selected(namespace, after), func(x *replacement) bool { return x.before == nil })
}

func (r release) ofService(now, after *object.Service) []object.ServiceVersion {
	version := func(s *object.Service, since uint64) object.ServiceVersion {
		return object.ServiceVersion{Since: since, Name: s.Name, Aliases: s.Spec.AliasNames(), Ports: s.Spec.Ports, Selector: s.Spec.Selector, AllPorts: s.Spec.AllPorts, Role: s.Spec.Role}
	}
	versions, next := slices.Clone(versionsOf(now)), version(after, r.index)
	if len(versions) == 0 {
		if versions = append(versions, version(now, 0)); reflect.DeepEqual(versions[0], version(after, 0)) {
			return nil
		}
	}
	for i := range versions {
		if x := &versions[i]; x.Active && leadsAlike(*x, after) || r.follows(now.Namespace, x.Selector, next.Selector) {
			x.Active, next.Active = true, true
		} else if leadsAlike(*x, now) {
			x.Standby = len(r.selected(now.Namespace, next.Selector)) > 0
		}
	}
	return append(versions, next)
}

// ofPolicy returns no versions unless pods are replaced that the policy selects or has as peers, so that any other
// change applies at once. It never isolates further pods ahead of its wave.
func (r release) ofPolicy(v *state.Snapshot, now, after *object.NetworkPolicy) []object.NetworkPolicyVersion {
	versions, next := slices.Clip(now.Status.Versions), append(r.relabelled(v, now.Namespace, after.Spec, false), object.NetworkPolicyVersion{Since: r.index, Spec: after.Spec})
	if hasVersion(now, &after.Spec) {
		return append(versions, next...)
	}
	if !hasVersion(now, &now.Spec) {
		versions = []object.NetworkPolicyVersion{{Spec: now.Spec}}
	}
	for _, was := range []*object.NetworkPolicySpec{&versions[len(versions)-1].Spec, &now.Spec} { // the last may have been superseded
		follows, same := r.followsPods(now.Namespace, was.Selector, after.Spec.Selector), maps.Equal(was.Selector, after.Spec.Selector)
		follows = follows || same && hasVersion(now, &now.Spec) // the pods of a superseded release still need its versions
		for namespace := range r.namespaces {
			for peer := range after.Spec.Peers() {
				for old := range was.Peers() {
					follows = follows || same && !maps.Equal(old.Selector, peer.Selector) && r.followsPods(namespace, old.Selector, peer.Selector)
				}
			}
		}
		if follows && object.Digest(was) != object.Digest(&after.Spec) && was.Isolates("ingress") == after.Spec.Isolates("ingress") && was.Isolates("egress") == after.Spec.Isolates("egress") {
			return slices.Concat(r.withNewPeers(v, now.Namespace, versions), next)
		}
	}
	return nil
}

// replacedIn pairs each workload that a revision creates with one that it deletes: they are the only two that have
// some label, or the only two in their namespace.
func replacedIn(rev *object.Revision) map[object.Ref]object.Ref {
	with, pairs := map[label][]*object.RevisionChange{}, map[object.Ref]object.Ref{}
	for i := range rev.Spec.Changes {
		if c := &rev.Spec.Changes[i]; c.Ref.Kind.Rolls() && c.Before.IsZero() != c.After.IsZero() && cmp.Or(c.From, c.To).IsZero() {
			for key, value := range object.UnionLabels(PodLabels(cmp.Or(c.After.Object, c.Before.Object)), map[string]string{"": ""}) {
				with[label{c.Ref.Namespace, key, value}] = append(with[label{c.Ref.Namespace, key, value}], c)
			}
		}
	}
	for _, l := range slices.SortedFunc(maps.Keys(with), func(a, b label) int { return cmp.Compare(a.key, b.key) }) {
		for i, c := range with[l] {
			if len(with[l]) == 2 && c.Before.IsZero() && with[l][1-i].After.IsZero() {
				pairs[c.Ref] = cmp.Or(pairs[c.Ref], with[l][1-i].Ref)
			}
		}
	}
	return pairs
}
