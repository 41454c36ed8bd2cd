package controller

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// resizeVolumes gives the volumes of a set's pods their declared size. They get smaller only if they have
// never reached their present size.
func (w *work) resizeVolumes(set object.Workload) {
	for _, v := range set.Template().Volumes {
		if v.Size == 0 {
			continue
		}
		for x := range w.v.VolumesOf(set.Ref()) {
			if x.Spec.As != v.Name || x.Destroyed() || x.Spec.Size >= v.Size && !w.v.CanLower(x, v.Size) {
				continue
			}
			after := x.Clone().(*object.PersistentVolume)
			after.Spec.Size = v.Size
			w.setReason("%s gets the size %s", x.Name, v.Size)
			w.Changes.Update(x, after)
		}
	}
}

// growthHealth waits until the nodes have enlarged a volume, or the volumes of a set. A revert does not wait,
// and nothing waits for a node that is not ready.
func (a *revisionReconciler) growthHealth(o object.Object) (worst gate) {
	var list []*object.PersistentVolume
	if x, ok := o.(*object.PersistentVolume); ok {
		list = append(list, x)
	} else if o.Ref().Kind.HasPods() {
		list = slices.Collect(a.v.VolumesOf(o.Ref()))
	}
	for _, x := range list {
		growing, why := x.Growing()
		if !growing || x.Destroyed() || a.rev.Spec.Cause == causeRevert {
			continue
		}
		if why != "" {
			return gate{kind: gateFailed, failure: failure{reason: object.ReasonVolume, message: x.Ref().Address() + ": " + why}}
		}
		if n, ok := state.Find[*object.Node](a.v, object.Ref{Kind: object.KindNode, Name: x.Spec.Node}); ok && n.Status.Condition == object.NodeReady {
			a.wakeIn(recheckInterval)
			worst = a.waitForDeadline(x.Ref().Address()+" has not grown", failure{})
		}
	}
	return worst
}
