package state

import (
	"maps"

	"github.com/berthdev/berth/cluster/object"
)

// shareMeta makes the metadata of a new object use the memory of another one's wherever the two are equal. Objects that were
// decoded from the log share nothing otherwise, and the labels alone are a fifth of a pod.
func shareMeta(m, like *object.Meta) {
	share(&m.Kind, like.Kind)
	share(&m.Namespace, like.Namespace)
	share(&m.Name, like.Name)
	share(&m.Stack, like.Stack)
	share(&m.Owner, like.Owner)
	if len(m.Labels) > 0 && maps.Equal(m.Labels, like.Labels) {
		m.Labels = like.Labels
	}
}

func share[T comparable](own *T, other T) {
	if *own == other {
		*own = other
	}
}
