package work

import (
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// replacedData begins the name of the snapshot in which a node keeps the data that a restore has replaced.
// The time of the restore follows.
const replacedData = "before-restore-"

// History returns the WorkItem.History of an instance. Moves and renames do not change it.
func History(v *state.Snapshot, instance object.Ref) string {
	restores := []string{string(v.History())}
	for o := range v.Owned(instance) {
		restores = append(restores, lastRestore(o))
		for x := range v.VolumesOf(o.Ref()) {
			restores = append(restores, lastRestore(x))
		}
	}
	restores = slices.DeleteFunc(restores, func(s string) bool { return s == "" })
	if len(restores) == 0 {
		return ""
	}
	slices.Sort(restores)
	return object.Digest(slices.Compact(restores))
}

// lastRestore identifies the last time that a volume got other data. It returns "" if that has never happened,
// and for other objects.
func lastRestore(o object.Object) (id string) {
	x, ok := o.(*object.PersistentVolume)
	if !ok {
		return ""
	}
	for _, s := range x.Status.Data.Snapshots {
		if strings.HasPrefix(s.Name, replacedData) {
			id = max(id, s.Name)
		}
	}
	if t := x.Spec.Source.Restored; !t.IsZero() {
		id += t.UTC().Format(time.RFC3339Nano)
	}
	return id
}
