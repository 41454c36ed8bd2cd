package api

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// reportFound creates a volume for data that a node has and the masters do not know. It belongs to no
// stack, so nothing destroys it, and the next declaration of its name adopts it.
func reportFound(t *eventRecorder, node string, found []object.FoundVolume) {
	if len(found) == 0 {
		return
	}
	known, taken := map[string]bool{}, map[object.Ref]bool{}
	for x := range state.All[*object.PersistentVolume](t.v, object.KindVolume) {
		known[x.Spec.Source.ID], taken[x.Ref()] = true, true
	}
	for _, f := range found {
		ref, ok := f.Source.FirstRef()
		if !ok || known[f.Source.ID] || f.Source.Imported {
			continue
		}
		message := "data that the masters did not know was found on " + node + "; the next declaration of this name gets it"
		if taken[ref] {
			message = "older data of " + ref.Address() + " was found on " + node + "; to use it, take a snapshot of it to a file and restore that"
			ref.Name = object.MemberVolume(ref.Name, "found-"+object.Digest(f.Source.ID)[:6])
		}
		if taken[ref] {
			continue
		}
		known[f.Source.ID], taken[ref] = true, true
		t.c.Create(&object.PersistentVolume{
			Meta:   object.Meta{Kind: object.KindVolume, Namespace: ref.Namespace, Name: ref.Name},
			Spec:   object.PersistentVolumeSpec{Size: max(f.Size, 1<<20), Class: classOf(t.v, &f.Source), Source: f.Source, Node: node, Found: true},
			Status: object.PersistentVolumeStatus{InUse: t.now},
		})
		t.record(ref, "warning", "volume_found", message)
	}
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
