package admission

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// NodeData refuses to separate a volume from the node on whose disk it is. Without the node, pods would
// wait for the volume forever; without the volume's object, its data would stay on the disk forever.
func NodeData(w *Write) error {
	for _, x := range w.Changes {
		if volume, ok := x.Before.(*object.PersistentVolume); ok && x.Deleted && !x.Planned && !w.losesNode(volume) {
			return refuse(object.CodeForbidden, x.Ref, "has data, and a changeset deletes that only with its node",
				"DELETE /v1/namespaces/{namespace}/volumes/{name} destroys it, and that can be taken back for a while.")
		}
		// A volume that is still waiting for a backup has no data to lose.
		if volume, _ := x.Before.(*object.PersistentVolume); x.refills() && !volume.Refilling() && !w.losesNode(volume) {
			return refuse(object.CodeForbidden, x.Ref, "has data, and a backup takes its place only when its node is removed",
				fmt.Sprintf("To replace the data on its node: berth backup restore -n %s %s", x.Ref.Namespace, x.Ref.Name))
		}
		if !x.removesNode() {
			continue
		}
		w.expectKind(object.KindVolume, x.Ref)
		var left []string
		for volume := range w.v.VolumesOf(x.Ref) {
			if c := w.byRef[volume.Ref()]; volume.OnDisk() == x.Ref.Name && !volume.SurvivesNode() && (c == nil || c.After != nil && !c.refills()) {
				left = append(left, volume.Ref().Address())
			}
		}
		if len(left) > 0 {
			return refuse(object.CodeForbidden, x.Ref, "has the data of "+some(left)+" on its disk", "To discard that data: "+object.GiveUpData(x.Ref.Name))
		}
	}
	return nil
}

// refills reports whether the change gives up the data of a volume on a node's disk for that of a backup.
func (x *Change) refills() bool {
	before, _ := x.Before.(*object.PersistentVolume)
	after, _ := x.After.(*object.PersistentVolume)
	return before != nil && after != nil && before.OnDisk() != "" && after.Spec.Node == "" && after.Refilling()
}

// losesNode reports whether a volume is on the disk of a node that is removed, or was removed earlier.
func (w *Write) losesNode(x *object.PersistentVolume) bool {
	node := object.Ref{Kind: object.KindNode, Name: x.OnDisk()}
	if node.Name == "" {
		return false
	}
	if c := w.byRef[node]; c != nil {
		return c.removesNode()
	}
	return w.stored(node) == nil
}

// VolumesInUse refuses to destroy a volume that a pod or a workload uses. Volumes that are given up with
// their node are the subject of NodeData.
func VolumesInUse(w *Write) error {
	mounters := map[string]map[object.Ref][]object.Object{} // by namespace
	for _, x := range w.Changes {
		volume, ok := x.Before.(*object.PersistentVolume)
		if !ok || !x.destroys() || x.Deleted && !x.Planned {
			continue
		}
		users := w.podsMounting(x)
		if len(users) == 0 { // its workload may be replacing the pod
			if mounters[x.Ref.Namespace] == nil {
				mounters[x.Ref.Namespace] = w.mounters(x.Ref.Namespace)
			}
			in := mounters[x.Ref.Namespace]
			for _, o := range slices.Concat(in[x.Ref], in[volume.Spec.Of]) {
				if name := o.Ref().Address(); object.UsesVolume(o, volume) && !slices.Contains(users, name) {
					users = append(users, name)
				}
			}
		}
		if len(users) > 0 {
			return refuse(object.CodeForbidden, x.Ref, "is in use by "+some(users), "First remove the objects that use it from their configuration.")
		}
	}
	return nil
}

// podsMounting returns the addresses of the pods that keep a volume from being destroyed. A revision first
// ends the pods that it changes, and those of the workloads that it changes.
func (w *Write) podsMounting(volume *Change) []string {
	w.expectKind(object.KindPod, volume.Ref)
	var out []string
	for p := range w.v.PodsMounting(volume.Ref) {
		if !volume.Planned || p.Owner.IsZero() && !p.Terminal() && w.byRef[p.Ref()] == nil {
			out = append(out, p.Ref().Address())
		}
	}
	return out
}

// mounters returns the workloads of a namespace by the volumes that they name, or by their own reference
// if their pods have volumes of their own.
func (w *Write) mounters(namespace string) map[object.Ref][]object.Object {
	out := map[object.Ref][]object.Object{}
	for _, o := range w.workloads(namespace, object.KindPod) {
		for _, m := range object.TemplateOf(o).Persistent() {
			at := o.Ref()
			if m.Volume != "" {
				at = m.Ref(namespace)
			}
			out[at] = append(out[at], o)
		}
	}
	return out
}

// workloads returns the workloads without an owner as they are after the write, except those of some kinds.
func (w *Write) workloads(namespace string, except ...object.Kind) []object.Object {
	var out []object.Object
	for _, k := range object.Workloads() {
		if !slices.Contains(except, k) {
			out = append(out, w.after(k, namespace)...)
		}
	}
	return slices.DeleteFunc(out, func(o object.Object) bool { return !o.Head().Owner.IsZero() || object.IsOneOff(o) })
}

// ClassesInUse refuses to delete a volume class that a volume or a workload uses.
func ClassesInUse(w *Write) error {
	var users map[string][]string
	for _, x := range w.Changes {
		if x.Ref.Kind != object.KindVolumeClass || !x.Deleted || x.Renamed || x.After != nil {
			continue
		}
		if users == nil {
			users = w.classUsers()
		}
		if list := users[x.Ref.Name]; len(list) > 0 {
			return refuse(object.CodeForbidden, x.Ref, "is the class of "+some(list), "Keep it until they are gone.")
		}
	}
	return nil
}

// classUsers returns the volumes and workloads that use each volume class. They are written with their
// namespaces, because only then does an error leave out those that the caller may not read.
func (w *Write) classUsers() map[string][]string {
	out := map[string][]string{}
	for _, x := range as[*object.PersistentVolume](w.after(object.KindVolume, "")) {
		if class := object.ClassName(x.Spec.Class); !x.Destroyed() {
			out[class] = append(out[class], x.Ref().String())
		}
		if x.Moving() {
			class := object.ClassName(x.Spec.Move.Spare().Class)
			out[class] = append(out[class], x.Ref().String())
		}
	}
	// Pods and replica sets change all the time, and a replica set cannot have volumes of its own.
	for _, o := range w.workloads("", object.KindPod, object.KindReplicaSet) {
		for _, r := range object.StorageRefs(o) {
			if r.Kind == object.KindVolumeClass {
				out[r.Name] = append(out[r.Name], o.Ref().String())
			}
		}
	}
	return out
}

// SnapshotNames refuses a request for a snapshot whose name is taken: the node would keep the old data
// and report success.
func SnapshotNames(w *Write) error {
	for _, x := range w.Changes {
		before, _ := x.Before.(*object.PersistentVolume)
		after, _ := x.After.(*object.PersistentVolume)
		if before == nil || after == nil || x.Planned {
			continue
		}
		task := after.Spec.Task
		if task == nil || task.Do != object.VolumeSnapshot || before.Spec.Task != nil && before.Spec.Task.ID == task.ID {
			continue
		}
		if slices.ContainsFunc(before.Status.Data.Snapshots, func(s object.SnapshotOfData) bool { return s.Name == task.Snapshot }) {
			return refuse(object.CodeExists, x.Ref, "already has a snapshot "+task.Snapshot,
				fmt.Sprintf("Choose another name, or remove it: berth volume purge -n %s %s --snapshot %s", x.Ref.Namespace, x.Ref.Name, task.Snapshot))
		}
	}
	return nil
}

// StorageRoom refuses volumes beyond the quota of their namespace, and growth beyond their disks.
func StorageRoom(w *Write) error {
	changes := state.StorageChanges{After: map[object.Ref]object.Object{}, Former: map[object.Ref]object.Ref{}}
	for _, x := range w.Changes {
		if k := x.Ref.Kind; (x.Written || x.Deleted) && (k == object.KindVolume || k == object.KindNamespace || k == object.KindStatefulSet || k == object.KindDaemonSet) {
			changes.After[x.Ref], changes.Former[x.Ref] = x.After, x.From
		}
	}
	if short := w.v.StorageShortages(changes); len(short) > 0 {
		return refuse(object.CodeUnplaceable, short[0].Ref, short[0].Message, "Choose smaller sizes, purge destroyed volumes, or ask an administrator for more storage.")
	}
	return nil
}

// MountedServers refuses another NFS server or path for a class whose volumes are mounted.
func MountedServers(w *Write) error {
	for _, x := range w.Changes {
		class, ok := x.After.(*object.VolumeClass)
		if !ok {
			continue
		}
		var names []string
		for _, p := range w.v.PodsOnMovedServer(class) {
			names = append(names, p.Ref().String())
		}
		if len(names) > 0 {
			return refuse(object.CodeForbidden, x.Ref, "is mounted by "+some(names)+", which would keep writing to the old location", "Stop them first, then copy the data, and then change the class.")
		}
	}
	return nil
}
