package scheduler

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// user is a pod template that mounts persistent volumes on the disk of a node, now or later.
type user struct {
	workload object.Ref
	template *object.PodTemplate
	pods     int  // that run at the same time
	ends     bool // its pods run to their end, so other such pods can run in their place
	volumes  []*object.PersistentVolume
}

// outlook is the state as it will be when the running revisions have opened all their waves.
type outlook struct {
	v       *state.Snapshot
	changes map[object.Ref]*object.RevisionChange
	future  map[object.Ref]*object.PersistentVolume // volumes that do not exist yet
}

func newOutlook(v *state.Snapshot, running []*object.Revision) *outlook {
	o := &outlook{v: v, changes: map[object.Ref]*object.RevisionChange{}, future: map[object.Ref]*object.PersistentVolume{}}
	for _, rev := range running {
		for i := range rev.Spec.Changes {
			c := &rev.Spec.Changes[i]
			if k := c.Ref.Kind; c.Wave >= rev.Status.Wave && (k.HasPods() || k == object.KindVolume || k == object.KindVolumeClass) {
				o.changes[c.Ref] = c
			}
		}
	}
	return o
}

// get returns an object as it will be; nil if it will not exist.
func (o *outlook) get(r object.Ref) object.Object {
	if c := o.changes[r]; c != nil {
		return c.After.Object
	}
	x, _ := o.v.Get(r)
	return x
}

// volume returns a volume that exists, will be declared or is expected for a member; otherwise nil.
func (o *outlook) volume(r object.Ref) *object.PersistentVolume {
	if x, ok := state.Find[*object.PersistentVolume](o.v, r); ok {
		return x
	}
	if x, ok := o.get(r).(*object.PersistentVolume); ok {
		return x
	}
	return o.future[r]
}

// onDisk reports whether a volume is on the disk of one node, or will be.
func (o *outlook) onDisk(x *object.PersistentVolume) bool {
	if x == nil || x.Destroyed() {
		return false
	}
	if x.Spec.Source.ID != "" {
		return !x.Spec.Source.Remote
	}
	class, ok := o.get(object.Ref{Kind: object.KindVolumeClass, Name: object.ClassName(x.Spec.Class)}).(*object.VolumeClass)
	return !ok || !class.Spec.Everywhere()
}

// workloads returns the workloads without an owner that there will be. Of the pods that exist, only
// those that wait for a node can mount a new volume.
func (o *outlook) workloads() []object.Workload {
	var out []object.Workload
	for _, c := range o.changes {
		if w, ok := c.After.Object.(object.Workload); ok && w.Template() != nil {
			out = append(out, w)
		}
	}
	for _, k := range object.Workloads() {
		if k == object.KindPod {
			continue
		}
		for x := range o.v.Unowned(k) {
			if o.changes[x.Ref()] == nil {
				out = append(out, x.(object.Workload))
			}
		}
	}
	for p := range o.v.Pending() {
		if p.Owner.IsZero() && len(p.Spec.Volumes) > 0 && o.changes[p.Ref()] == nil {
			if full := o.v.Expand(p); full.Template() != nil {
				out = append(out, full)
			}
		}
	}
	return out
}

// users returns the users of the volumes that a template names and that have no node yet. Those
// that keep running come first, then those with fewer volumes.
func (o *outlook) users() []user {
	var all []user
	named := map[object.Ref]bool{}
	add := func(u user) {
		mounts := false
		for i := range u.template.Volumes {
			v := &u.template.Volumes[i]
			if mounts = mounts || v.Volume != "" || v.Size != 0; v.Volume == "" {
				continue
			}
			ref := object.Ref{Kind: object.KindVolume, Namespace: u.workload.Namespace, Name: v.Volume}
			if x := o.volume(ref); x == nil || x.Spec.Node == "" {
				named[ref] = true
			}
		}
		if mounts {
			all = append(all, u)
		}
	}
	for _, w := range o.workloads() {
		u := user{workload: w.Ref(), template: w.Template(), ends: w.Ref().Kind == object.KindJob}
		if u.pods, _ = w.Pods(); u.ends || w.PerNode() {
			u.pods = 1
		}
		add(u)
		if r, ok := w.Rollout(); ok {
			for _, check := range r.Update.RunChecks() {
				add(user{workload: w.Ref(), template: &check.Run.Pod, pods: 1, ends: true})
			}
		}
	}
	if len(named) == 0 {
		return nil
	}
	namespaces := map[string]bool{}
	for ref := range named {
		namespaces[ref.Namespace] = true
	}
	var users []user
	for _, u := range all {
		switch {
		case !namespaces[u.workload.Namespace]:
		case u.workload.Kind == object.KindStatefulSet && slices.ContainsFunc(u.template.Volumes, func(v object.Volume) bool { return v.Size != 0 }):
			users = append(users, o.members(u)...)
		default:
			users = append(users, u)
		}
	}
	for i := range users { // after the members, whose future volumes others may name
		u := &users[i]
		for _, v := range u.template.Volumes {
			if v.Volume == "" {
				continue
			}
			if x := o.volume(object.Ref{Kind: object.KindVolume, Namespace: u.workload.Namespace, Name: v.Volume}); o.onDisk(x) && !slices.Contains(u.volumes, x) {
				u.volumes = append(u.volumes, x)
			}
		}
	}
	users = slices.DeleteFunc(users, func(u user) bool {
		return !slices.ContainsFunc(u.volumes, func(x *object.PersistentVolume) bool { return named[x.Ref()] })
	})
	slices.SortStableFunc(users, func(a, b user) int {
		switch {
		case a.ends == b.ends:
			return cmp.Or(cmp.Compare(len(a.volumes), len(b.volumes)), a.workload.Compare(b.workload))
		case a.ends:
			return 1
		}
		return -1
	})
	return users
}

// members returns a user for each member of a stateful set, with the volumes of its own that it has
// or will get.
func (o *outlook) members(set user) []user {
	type place struct {
		member int
		as     string
	}
	owners := []object.Ref{set.workload}
	if c := o.changes[set.workload]; c != nil && !c.From.IsZero() {
		owners = append(owners, c.From)
	}
	have := map[place]*object.PersistentVolume{}
	for _, owner := range owners {
		for x := range o.v.VolumesOf(owner) {
			if !x.Destroyed() {
				have[place{x.Spec.Member, x.Spec.As}] = x
			}
		}
	}
	var out []user
	for i := range set.pods {
		member := user{workload: set.workload, template: set.template, pods: 1}
		for j := range set.template.Volumes {
			v := &set.template.Volumes[j]
			if v.Size == 0 {
				continue
			}
			x := have[place{i, v.Name}]
			if x == nil {
				x = object.NewMemberVolume(set.workload, i, v)
				if o.volume(x.Ref()) != nil {
					continue // the name is taken, so it gets one that no template can know
				}
				o.future[x.Ref()] = x
			}
			if o.onDisk(x) {
				member.volumes = append(member.volumes, x)
			}
		}
		out = append(out, member)
	}
	return out
}
