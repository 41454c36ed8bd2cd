package volume

import (
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
)

// Resize gives the volumes of a set's pods their declared size. They get smaller only if they have
// never reached their present size.
func Resize(w *reconcile.Work, set object.Workload) {
	for _, v := range set.Template().Volumes {
		if v.Size == 0 {
			continue
		}
		for _, x := range w.State.VolumesOfOtherSize(set.Ref(), v.Name, v.Size) {
			if x.Destroyed() || x.Spec.Size >= v.Size && !w.State.CanLower(x, v.Size) {
				continue
			}
			after := x.Clone().(*object.PersistentVolume)
			after.Spec.Size = v.Size
			w.SetReason("%s gets the size %s", x.Name, v.Size)
			w.Changes.Update(x, after)
		}
	}
}
