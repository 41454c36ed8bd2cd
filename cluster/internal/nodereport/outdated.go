package nodereport

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// loseOutdated is datasource.Lose for a volume whose location in a recovered state proves to be outdated. A member whose
// data has turned up on that node since is not known to have shared it with the volume, so the two stay apart.
func loseOutdated(v *state.Snapshot, x *object.PersistentVolume, now time.Time) *object.PersistentVolume {
	after := datasource.Lose(v, x, now)
	if x.AwaitsSource() || x.Spec.Of.Kind != object.KindStatefulSet {
		return after
	}
	r := after.Spec.Restoration
	for y := range v.VolumesOf(x.Spec.Of) {
		from := y.Spec.Restoration
		arrived := from != nil && from.Node != "" && from.Node != y.OnDisk()
		if arrived && from.Target == "" && !slices.Contains(from.Beside, x.Spec.Member) {
			r.Beside = slices.DeleteFunc(r.Beside, func(member int) bool { return member == y.Spec.Member })
		}
	}
	return after
}
