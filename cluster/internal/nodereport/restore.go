package nodereport

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// KeepNewerData returns a saved state with the volumes that the nodes would report after it has replaced the present
// one, as far as the present one proves that they have data. Otherwise, an apply or an autoscaler that is faster than
// the nodes would create an empty volume of the same name. The index of the state does not change.
func KeepNewerData(saved, present *state.Snapshot, author string, now time.Time) (*state.Snapshot, error) {
	f, store := newFinder(saved), saved.Fork()
	for x := range state.All[*object.PersistentVolume](present, object.KindVolume) {
		if x.Spec.Node == "" || !wasMounted(present, x) || x.Destroyed() || x.Moving() || x.Refilling() {
			continue // only its node knows whether it has data
		}
		data := object.FoundVolume{Source: x.Spec.Source}
		if data.Source.Enforced {
			data.Size = x.Spec.Size
		}
		c := object.Changeset{Author: author, Reason: "restored a snapshot", Time: now.UTC()}
		if f.add(&eventRecorder{saved, &c}, x.Spec.Node, &data); c.Empty() {
			continue
		}
		if _, err := store.Apply(saved.Index(), c); err != nil {
			return nil, err
		}
	}
	return store.Snapshot(), nil
}

// wasMounted reports whether a pod has run with a volume, so that its node has created it.
func wasMounted(v *state.Snapshot, x *object.PersistentVolume) bool {
	for p := range v.PodsMounting(x.Ref()) {
		if !p.Status.Started.IsZero() && slices.ContainsFunc(p.Spec.Volumes, func(m object.PodVolume) bool { return m.Source.ID == x.Spec.Source.ID }) {
			return true
		}
	}
	return !x.Status.InUse.IsZero()
}
