package state

import (
	"iter"

	"github.com/berthdev/berth/cluster/object"
)

// newerWithin returns an object that breaks an expectation, or nil if it holds.
func (v *Snapshot) newerWithin(x object.ScopedExpectation) object.Object {
	switch scope := x.Within.Kind; {
	case scope == object.KindNamespace:
		return firstNewer(v.List(x.Kind, InNamespace(x.Within.Name)), x.Version)
	case scope == object.KindNode && x.Kind == object.KindPod:
		return firstNewer(v.PodsOn(x.Within.Name), x.Version)
	case scope == object.KindNode && x.Kind == object.KindVolume:
		return firstNewer(v.VolumesOf(x.Within), x.Version)
	case scope == object.KindVolume && x.Kind == object.KindPod:
		return firstNewer(v.PodsMounting(x.Within), x.Version)
	}
	return firstNewer(v.List(x.Kind), x.Version)
}

func firstNewer[T object.Object](objects iter.Seq[T], version uint64) object.Object {
	for o := range objects {
		if o.Head().Version > version {
			return o
		}
	}
	return nil
}
