package state

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// WithCurrentVolumes returns a pod as its node has to see it. The pod's row describes its volumes as of the binding,
// but a node that has lost its disk must learn that they have had data since.
func (v *Snapshot) WithCurrentVolumes(p *object.Pod) *object.Pod {
	if len(p.Spec.Volumes) == 0 {
		return p
	}
	current := *p
	current.Spec.Volumes = slices.Clone(p.Spec.Volumes)
	for i := range current.Spec.Volumes {
		m := &current.Spec.Volumes[i]
		switch x, ok := Find[*object.PersistentVolume](v, m.Ref(p.Namespace)); {
		case !ok:
		case x.Replaces(p): // the pod is about to be stopped, and must not create the former data again
			m.InUse = true
		case x.Spec.Source.ID == m.Source.ID:
			m.InUse = m.InUse || !x.Status.InUse.IsZero()
			m.Refill = m.Refill && x.Refilling()
		}
	}
	return &current
}
