package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// StorageChanges are the objects that a write changes, as far as they concern the sizes of volumes.
type StorageChanges struct {
	After  map[object.Ref]object.Object // nil for an object that is deleted
	Former map[object.Ref]object.Ref    // the present names of those that get another one
}

// StorageShortage is a limit for volumes that a write exceeds.
type StorageShortage struct {
	Ref     object.Ref // a changed object that needs the room
	Quota   bool       // the limit is the quota of a namespace, and not a disk
	Message string
}

// storageDemand is how large the volumes of a namespace are, once the controllers have done their work.
type storageDemand struct {
	total object.Bytes
	sizes map[object.Ref]object.Bytes // of existing volumes
	by    map[object.Ref]object.Ref   // what declares their sizes
}

// imageShortages returns the new namespaces whose quotas are too small for the images that were imported in advance.
func (v *Snapshot) imageShortages(c StorageChanges) (out []StorageShortage) {
	for ref, o := range c.After {
		ns, ok := o.(*object.Namespace)
		if !ok || ns.Spec.Quota == nil || ns.Spec.Quota.Storage == 0 {
			continue
		}
		if _, exists := v.Get(ref); exists || ns.Name == object.DefaultNamespace {
			continue
		}
		if size := v.ImportedSize(ns.Name); size > ns.Spec.Quota.Storage {
			out = append(out, StorageShortage{Ref: ref, Quota: true, Message: fmt.Sprintf(
				"the imported images of namespace %s would have %s, and its quota is %s of storage", ns.Name, size.Human(), ns.Spec.Quota.Storage.Human())})
		}
	}
	slices.SortFunc(out, func(a, b StorageShortage) int { return a.Ref.Compare(b.Ref) })
	return out
}

// StorageShortages returns the storage quotas that a write exceeds, and the disks without room for the
// volumes that it enlarges. New volumes are left to the scheduler, which chooses their disks. A write that
// needs no more than before is never refused.
func (v *Snapshot) StorageShortages(c StorageChanges) (out []StorageShortage) {
	first := map[string]object.Ref{} // by namespace
	for ref, o := range c.After {
		if had, ok := first[ref.Namespace]; o != nil && sizesVolumes(o) && (!ok || ref.Compare(had) < 0) {
			first[ref.Namespace] = ref
		}
	}
	out = v.imageShortages(c)
	growth, causes := map[disk]object.Bytes{}, map[disk]object.Ref{}
	for _, namespace := range slices.Sorted(maps.Keys(first)) {
		before, after := v.storageDemand(namespace, StorageChanges{}), v.storageDemand(namespace, c)
		ns, _ := c.get(v, object.Ref{Kind: object.KindNamespace, Name: namespace}).(*object.Namespace)
		if ns != nil && ns.Spec.Quota != nil && ns.Spec.Quota.Storage > 0 && after.total > before.total {
			what, images := "volumes", v.ImportedSize(namespace)
			if images > 0 {
				what += " and imported images"
			}
			if total := after.total + images; total > ns.Spec.Quota.Storage {
				out = append(out, StorageShortage{Ref: first[namespace], Quota: true, Message: fmt.Sprintf(
					"the %s of namespace %s would have %s, and its quota is %s of storage. Destroyed volumes count until they are purged", what, namespace, total.Human(), ns.Spec.Quota.Storage.Human())})
			}
		}
		for _, ref := range slices.SortedFunc(maps.Keys(after.sizes), object.Ref.Compare) {
			if x, _ := Find[*object.PersistentVolume](v, ref); x.Spec.Node != "" && after.sizes[ref] > before.sizes[ref] {
				at := diskOf(x)
				growth[at], causes[at] = growth[at]+after.sizes[ref]-x.Spec.Size, ref
			}
		}
		for at, ref := range causes {
			causes[at] = cmp.Or(after.by[ref], ref)
		}
	}
	return append(out, v.diskShortages(growth, causes)...)
}

// disk is the storage of a class on a node, or on the network if the node is "".
type disk struct{ class, node string }

func diskOf(x *object.PersistentVolume) disk { return disk{object.ClassName(x.Spec.Class), x.OnDisk()} }

func (v *Snapshot) diskShortages(growth map[disk]object.Bytes, causes map[disk]object.Ref) (out []StorageShortage) {
	if len(growth) == 0 {
		return nil
	}
	left := map[disk]object.Bytes{}
	for x := range All[*object.PersistentVolume](v, object.KindVolume) {
		at := diskOf(x)
		if room, known := v.roomFor(x); known && growth[at] > 0 && x.Spec.From.IsZero() {
			if _, ok := left[at]; !ok {
				left[at] = room
			}
			left[at] -= x.Spec.Size
		}
	}
	for x := range v.MovingVolumes() {
		spare := x.Spec.Move.Spare()
		at := disk{object.ClassName(spare.Class), spare.OnDisk()}
		if _, ok := left[at]; ok {
			left[at] -= x.Spec.Size
		}
	}
	for _, at := range slices.SortedFunc(maps.Keys(left), func(a, b disk) int { return cmp.Or(cmp.Compare(a.class, b.class), cmp.Compare(a.node, b.node)) }) {
		if growth[at] > left[at] {
			out = append(out, StorageShortage{Ref: causes[at], Message: fmt.Sprintf("volumes would grow by %s, and %s has %s left for those of the class %s",
				growth[at].Human(), cmp.Or(at.node, "the network storage"), max(left[at], 0).Human(), at.class)})
		}
	}
	return out
}

// roomFor returns how much all volumes of a volume's class may have where it is, if its node has reported that.
func (v *Snapshot) roomFor(x *object.PersistentVolume) (room object.Bytes, known bool) {
	if n, ok := Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: x.Spec.Node}); ok {
		room, known = n.Status.Room[object.ClassName(x.Spec.Class)]
	}
	return room, known
}

// CanLower reports whether a volume can get a smaller size, because it has never reached its present one: its
// node has not allocated that, or its whole disk is smaller.
func (v *Snapshot) CanLower(x *object.PersistentVolume, size object.Bytes) bool {
	if x.Spec.Source.Enforced {
		return size < x.Spec.Size && x.Status.Data.Size > 0 && size >= x.Status.Data.Size
	}
	room, known := v.roomFor(x)
	return known && x.Spec.Size > room && size < x.Spec.Size && size >= x.Status.Data.Used
}

func sizesVolumes(o object.Object) bool {
	t := object.TemplateOf(o)
	return o.Ref().Kind == object.KindVolume || t != nil && slices.ContainsFunc(t.Volumes, func(v object.Volume) bool { return v.Size != 0 })
}

func (c StorageChanges) get(v *Snapshot, r object.Ref) object.Object {
	o, changed := c.After[r]
	if !changed {
		o, _ = v.Get(r)
	}
	return o
}

func (v *Snapshot) storageDemand(namespace string, c StorageChanges) storageDemand {
	d := storageDemand{sizes: map[object.Ref]object.Bytes{}, by: map[object.Ref]object.Ref{}}
	var sets []object.Object
	for x := range All[*object.PersistentVolume](v, object.KindVolume, InNamespace(namespace)) {
		if d.sizes[x.Ref()] = x.Spec.Size; x.Spec.From.Namespace == namespace {
			d.total -= x.Spec.Size // the same data counts once
		}
	}
	for _, k := range []object.Kind{object.KindStatefulSet, object.KindDaemonSet} {
		for o := range v.List(k, InNamespace(namespace)) {
			if _, changed := c.After[o.Ref()]; !changed {
				sets = append(sets, o)
			}
		}
	}
	planned := map[object.Ref][]*object.PersistentVolume{} // new volumes by their sets
	for ref, o := range c.After {
		if o == nil || ref.Namespace != namespace {
			continue
		}
		x, isVolume := o.(*object.PersistentVolume)
		size, exists := d.sizes[ref]
		switch {
		case !isVolume:
			sets = append(sets, o)
		case exists:
			d.sizes[ref] = max(size, x.Spec.Size)
		default:
			if planned[x.Spec.Of] = append(planned[x.Spec.Of], x); x.Spec.From.Namespace == namespace {
				d.total -= d.sizes[x.Spec.From]
			}
			d.total += x.Spec.Size
		}
	}
	for _, o := range sets {
		d.addSet(v, o, slices.AppendSeq(planned[o.Ref()], v.VolumesOf(cmp.Or(c.Former[o.Ref()], o.Ref()))))
	}
	for _, size := range d.sizes {
		d.total += size
	}
	return d
}

// addSet adds the volumes that the pods of a set do not have yet, and the growth of those that they have.
func (d *storageDemand) addSet(v *Snapshot, o object.Object, have []*object.PersistentVolume) {
	pods := 0
	switch set := o.(type) {
	case *object.StatefulSet:
		pods = set.Replicas()
	case *object.DaemonSet:
		runsOn := set.NodeFilter()
		for n := range All[*object.Node](v, object.KindNode) {
			if runsOn(n) {
				pods++
			}
		}
	default:
		return
	}
	for _, own := range object.TemplateOf(o).Volumes {
		missing := pods
		for _, x := range have {
			if own.Size == 0 || x.Spec.As != own.Name || x.Destroyed() {
				continue
			}
			if x.Spec.Member < pods {
				missing--
			}
			if size, exists := d.sizes[x.Ref()]; exists && own.Size > size {
				d.sizes[x.Ref()], d.by[x.Ref()] = own.Size, o.Ref()
			}
		}
		d.total += object.Bytes(min(float64(max(missing, 0))*float64(own.Size), 1<<56)) // the sum cannot overflow
	}
}

// PodsOnMovedServer returns the pods that have mounted volumes of a class from another NFS server or path
// than a new version of the class names.
func (v *Snapshot) PodsOnMovedServer(class *object.VolumeClass) (pods []*object.Pod) {
	was, ok := Find[*object.VolumeClass](v, class.Ref())
	if !ok || class.Spec.NFS == nil || class.Spec.NFS.SamePlace(was.Spec.NFS) {
		return nil
	}
	for x := range All[*object.PersistentVolume](v, object.KindVolume) {
		for p := range v.PodsMounting(x.Ref()) {
			if x.Spec.Source.NFS != nil && object.ClassName(x.Spec.Class) == class.Name && p.Spec.Node != "" && !p.Over() {
				pods = append(pods, p)
			}
		}
	}
	return pods
}

// Adoptable returns the volume of a name that a pod of a set gets instead of a new one with the given spec: data
// that a node has found, or that a set of the same stack has left after it was renamed.
func (v *Snapshot) Adoptable(name object.Ref, spec *object.PersistentVolumeSpec) (*object.PersistentVolume, bool) {
	x, ok := Find[*object.PersistentVolume](v, name)
	if !ok || spec.Node != "" && spec.Node != x.Spec.Node {
		return nil, false
	}
	_, owned := v.Get(x.Spec.Of)
	return x, x.Unclaimed() || !owned && x.Kept(spec.Stack) && x.Spec.Of.Kind == spec.Of.Kind && x.Spec.As == spec.As && x.Spec.Member == spec.Member &&
		slices.Contains([]string{object.ClassName(x.Spec.Class), x.Spec.LeftClass}, object.ClassName(spec.Class))
}

// DataNode returns the node whose disk has one of some volumes, or "". A pod that mounts them can run only there.
func (v *Snapshot) DataNode(namespace string, volumes []object.PodVolume) string {
	for i := range volumes {
		if x, ok := Find[*object.PersistentVolume](v, volumes[i].Ref(namespace)); ok && x.OnDisk() != "" {
			return x.OnDisk()
		}
	}
	return ""
}
