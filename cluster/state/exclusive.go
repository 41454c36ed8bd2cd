package state

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// WritesExclusively reports whether the pods of a template, which may be nil, write a volume that allows only one writer.
func (v *Snapshot) WritesExclusively(namespace string, t *object.PodTemplate) bool {
	return t != nil && slices.ContainsFunc(t.Persistent(), func(m object.PodVolume) bool {
		x, ok := Find[*object.PersistentVolume](v, m.Ref(namespace))
		return !m.ReadOnly && ok && !x.Spec.Shared
	})
}
