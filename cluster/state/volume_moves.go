package state

import (
	"iter"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// movingMark is the mark of all volumes with an active move.
var movingMark = object.Ref{Kind: object.KindVolume, Name: "(moving)"}

// MovingVolumes yields the volumes whose move has not ended, ordered by reference.
func (v *Snapshot) MovingVolumes() iter.Seq[*object.PersistentVolume] { return v.VolumesOf(movingMark) }

// VolumesFor yields the volumes that a node has to know: its own, and those in whose move it takes part.
func (v *Snapshot) VolumesFor(node string) iter.Seq[*object.PersistentVolume] {
	return func(yield func(*object.PersistentVolume) bool) {
		for x := range v.VolumesOf(nodeRef(node)) {
			if !yield(x) {
				return
			}
		}
		for x := range v.MovingVolumes() {
			if x.Spec.Node != node && x.Concerns(node) && !yield(x) {
				return
			}
		}
	}
}

// NamesOfData returns a volume and the others that have the same data, as they do during a rename.
func (v *Snapshot) NamesOfData(x *object.PersistentVolume) []*object.PersistentVolume {
	names := []*object.PersistentVolume{x}
	for y := range All[*object.PersistentVolume](v, object.KindVolume) {
		if x.Spec.Source.ID != "" && y.Spec.Source.ID == x.Spec.Source.ID && y.Ref() != x.Ref() {
			names = append(names, y)
		}
	}
	return names
}

// HasSecondName reports whether another volume has the same data.
func (v *Snapshot) HasSecondName(x *object.PersistentVolume) bool { return len(v.NamesOfData(x)) > 1 }

// HasReported reports whether a node has compared its pods and its data with the state since that was last turned back.
func (v *Snapshot) HasReported(n *object.Node) bool {
	return n.Status.Resync == "" && (n.Status.Scanned == v.History() || n.Format() < object.RestorationSince)
}

// VolumeUsers returns the workloads without an owner whose pods mount a volume, now or when they next run.
func (v *Snapshot) VolumeUsers(x *object.PersistentVolume) (users []object.Object) {
	for _, k := range object.Workloads() {
		for o := range v.Unowned(k, InNamespace(x.Namespace)) {
			if p, ok := o.(*object.Pod); ok && p.Over() {
				continue
			}
			if o = v.WithTemplate(o); object.UsesVolume(o, x) {
				users = append(users, o)
			}
		}
	}
	return users
}

// MountedWith returns a volume and the volumes on nodes' disks that have to be on one node with it, because
// pods mount them together. They are ordered by name.
func (v *Snapshot) MountedWith(first *object.PersistentVolume) []*object.PersistentVolume {
	group := map[string]*object.PersistentVolume{first.Name: first}
	open := []*object.PersistentVolume{first}
	add := func(x *object.PersistentVolume) {
		if x != nil && group[x.Name] == nil && x.OnDisk() != "" && !x.Destroyed() {
			group[x.Name], open = x, append(open, x)
		}
	}
	addNamed := func(mounts []object.PodVolume) {
		for i := range mounts {
			x, _ := Find[*object.PersistentVolume](v, mounts[i].Ref(first.Namespace))
			add(x)
		}
	}
	for ; len(open) > 0; open = open[1:] {
		x := open[0]
		for p := range v.PodsMounting(x.Ref()) {
			if !p.Over() {
				addNamed(p.Spec.Volumes)
			}
		}
		for _, user := range v.VolumeUsers(x) {
			addNamed(object.TemplateOf(user).Persistent())
			if user.Ref() != x.Spec.Of { // every member mounts x
				for y := range v.VolumesOf(user.Ref()) {
					if object.UsesVolume(user, y) {
						add(y)
					}
				}
			}
		}
		for y := range v.VolumesOf(x.Spec.Of) { // also of a member that is scaled away
			if y.Spec.Member == x.Spec.Member && y.Spec.Node == x.Spec.Node {
				add(y)
			}
		}
	}
	var out []*object.PersistentVolume
	for _, name := range slices.Sorted(maps.Keys(group)) {
		out = append(out, group[name])
	}
	return out
}

// PodsUsing returns the pods that mount one of some volumes and have not ended, each once.
func (v *Snapshot) PodsUsing(volumes []*object.PersistentVolume) (pods []*object.Pod) {
	seen := map[object.Ref]bool{}
	for _, x := range volumes {
		for p := range v.PodsMounting(x.Ref()) {
			if !p.Over() && !seen[p.Ref()] {
				seen[p.Ref()], pods = true, append(pods, p)
			}
		}
	}
	return pods
}

// Immovable returns why a volume cannot move now, or "" if it can.
func (v *Snapshot) Immovable(x *object.PersistentVolume) string {
	switch {
	case x.Destroyed():
		return "it was destroyed"
	case x.Spec.Node == "" || x.Spec.Source.ID == "":
		return "it has no data yet, because no pod has used it"
	case x.Spec.Of.Kind.PerNode():
		return "it belongs to " + x.Spec.Of.Address() + ", which has a volume of its own on each node"
	case v.HasSecondName(x):
		return "a rollout has given its data a second name, and has not ended"
	}
	for _, user := range v.VolumeUsers(x) {
		switch k := user.Ref().Kind; {
		case k.PerNode():
			return user.Ref().Address() + " mounts it, and the pods of a daemon set belong to their nodes"
		case k == object.KindPod && !object.TemplateOf(user).RunsToEnd():
			return user.Ref().Address() + " mounts it, and no workload would start that pod again"
		}
	}
	return ""
}

// HasStartedOnCopy reports whether a container is known to have started since the move of a volume has switched.
func (v *Snapshot) HasStartedOnCopy(x *object.PersistentVolume) bool {
	started := func(c object.ContainerStatus) bool { return !c.Started.IsZero() || c.Restarts > 0 }
	for p := range v.PodsMounting(x.Ref()) {
		if x.Spec.Move.Switched() && !p.Over() && (p.Status.Phase == object.PodRunning || slices.ContainsFunc(p.Status.Containers, started)) {
			return true
		}
	}
	return false
}
