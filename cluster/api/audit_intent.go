package api

import (
	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// intentOf returns the command that an update of one object amounts to, with its detail, or "". Clients request such
// work by writing a field, so the route does not show it.
func intentOf(before, after object.Object) (action, detail string) {
	switch is := after.(type) {
	case *object.Node:
		was, ok := before.(*object.Node)
		switch {
		case !ok:
		case is.Spec.Drain && !was.Spec.Drain:
			return object.OperationDrain, ""
		case is.Spec.Unschedulable && !was.Spec.Unschedulable:
			return "cordon", ""
		case !is.Spec.Unschedulable && was.Spec.Unschedulable:
			return "uncordon", ""
		}
	case *object.PersistentVolume:
		if was, ok := before.(*object.PersistentVolume); ok {
			return volumeIntent(&was.Spec, &is.Spec)
		}
	}
	return "", ""
}

// taskActions has the actions for the tasks that clients can request of a volume.
var taskActions = map[string]string{
	object.VolumeSnapshot: "volume snapshot", object.VolumeRestore: "volume restore", object.VolumeForget: "volume purge", object.VolumeFetch: "backup restore",
}

func volumeIntent(was, is *object.PersistentVolumeSpec) (action, detail string) {
	switch task := is.Task; {
	case task != nil && task.Snapshot != "" && (was.Task == nil || was.Task.ID != task.ID):
		return taskActions[task.Do], "snapshot " + brief.Quote(task.Snapshot)
	case was.Destroyed.IsZero():
	case is.Destroyed.IsZero():
		return "volume restore", "destroyed volume"
	case is.Until.Before(was.Until):
		return "volume purge", "all data"
	}
	return "", ""
}

// intent notes what a changeset without a plan amounts to.
func (n *note) intent(v *state.Snapshot, c *object.Changeset) {
	for i := 0; i < len(c.Changes) && n.action == ""; i++ {
		if x := &c.Changes[i]; x.Op == object.OpUpdate && x.Part != object.PartStatus {
			before, _ := v.Get(x.Ref)
			if action, detail := intentOf(before, x.Object.Object); action != "" {
				n.action, n.detail = action, detail
			}
		}
	}
}
