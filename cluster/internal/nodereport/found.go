package nodereport

import (
	"cmp"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// finder creates volumes for data that nodes have and a state does not know. They belong to no stack, so nothing
// destroys them, and the next declaration of their name adopts them.
type finder struct {
	v     *state.Snapshot
	known map[string]bool // IDs of data
	taken map[object.Ref]bool
	names map[string]object.Ref // of the volumes, by the origin of their data
}

func newFinder(v *state.Snapshot) *finder {
	f := &finder{v: v, known: map[string]bool{}, taken: map[object.Ref]bool{}, names: map[string]object.Ref{}}
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		f.known[x.Spec.Source.ID], f.taken[x.Ref()] = true, true
		if _, seen := f.names[x.Spec.Source.DataID()]; !x.Spec.Leftover && (!x.Unclaimed() || x.AwaitsSource()) && (!seen || !x.Spec.From.IsZero()) {
			f.names[x.Spec.Source.DataID()] = x.Ref()
		}
		if x.Moving() {
			f.known[x.Spec.Move.Spare().Source.ID] = true
		}
	}
	return f
}

// reportFound creates the volumes for the unknown data in the report of a node.
func reportFound(t *eventRecorder, node string, found []object.FoundVolume) {
	if len(found) == 0 {
		return
	}
	f := newFinder(t.v)
	for i := range found {
		f.add(t, node, &found[i])
	}
}

// add creates a volume for data, unless the state has one.
func (f *finder) add(t *eventRecorder, node string, data *object.FoundVolume) {
	source, size := data.Source, max(data.Size, 1<<20)
	ref, ok := source.FirstRef()
	if !ok || f.known[source.ID] || source.Imported || data.Gone {
		return
	}
	ref = cmp.Or(f.names[source.DataID()], ref) // after a rename, the former namespace must not get the data
	if data.Partial {                           // it is of no use, and must never be taken for the volume's data
		left := object.NewLeftover(ref, object.VolumeLocation{Node: node, Class: classOf(f.v, &source), Source: source}, size, t.c.Time, t.c.Time)
		if !f.taken[left.Ref()] {
			f.taken[left.Ref()] = true
			t.c.Create(left)
		}
		return
	}
	message := "data that the masters did not know was found on " + node + "; the next declaration of this name gets it"
	if f.taken[ref] {
		of := ref
		ref.Name = object.MemberVolume(of.Name, "found-"+object.Digest(source.ID)[:6])
		message = compareData(f.v, of, &source) + " data of " + of.Address() + " was found on " + node + "; to use it, run: " + object.UseCopy(ref, of.Name)
	}
	if f.taken[ref] {
		return
	}
	f.known[source.ID], f.taken[ref] = true, true
	t.c.Create(&object.PersistentVolume{
		Meta:   object.Meta{Kind: object.KindVolume, Namespace: ref.Namespace, Name: ref.Name},
		Spec:   object.PersistentVolumeSpec{Size: size, Class: classOf(f.v, &source), Source: source, Node: node, Found: true},
		Status: object.PersistentVolumeStatus{InUse: t.c.Time},
	})
	t.record(ref, "warning", "volume_found", message)
}

// compareData returns how found data relates to that of the volume which has its name.
func compareData(v *state.Snapshot, ref object.Ref, found *object.VolumeSource) string {
	switch x, ok := state.Find[*object.PersistentVolume](v, ref); {
	case !ok || found.DataID() != x.Spec.Source.DataID(): // it is of another volume that had the name
		return "different"
	case found.Restored.Before(x.Spec.Source.Restored):
	case found.Epoch < x.Spec.Source.Epoch:
		return "older"
	case found.Epoch > x.Spec.Source.Epoch: // it has moved, and the masters do not know that
		return "newer"
	}
	return "possibly newer" // a backup has taken its place
}

// classOf returns the class whose volumes are where a source is; "" if there is none.
func classOf(v *state.Snapshot, s *object.VolumeSource) string {
	for c := range state.All[*object.VolumeClass](v, object.KindVolumeClass) {
		if d := c.Spec.Directory; d != nil && d.Path == s.Path && c.Spec.Enforce == s.Enforced || s.NFS != nil && s.NFS.SamePlace(c.Spec.NFS) {
			return c.Name
		}
	}
	return ""
}
