package nodereport

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// isCopyOf reports whether a node is making the copy of a volume that it reports.
func isCopyOf(x *object.PersistentVolume, node string, r *object.VolumeReport) bool {
	m := x.Spec.Move
	return m.Step() != "" && m.To.Node == node && m.To.Source.ID == r.ID
}

// takeStatus returns the status of a volume, and removes an earlier change of it from the changeset. A node that
// moves a volume to another class reports both the data and its copy.
func takeStatus(c *object.Changeset, x *object.PersistentVolume) object.PersistentVolumeStatus {
	at := slices.IndexFunc(c.Changes, func(y object.Change) bool { return y.Ref == x.Ref() && y.Part == object.PartStatus })
	if at < 0 {
		return x.Status
	}
	status := c.Changes[at].Object.Object.(*object.PersistentVolume).Status
	c.Changes = slices.Delete(c.Changes, at, at+1)
	return status
}
