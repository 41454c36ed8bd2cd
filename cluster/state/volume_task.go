package state

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
)

// DisturbedBy returns the bound pods that must not run during a task of a volume.
func (v *Snapshot) DisturbedBy(x *object.PersistentVolume, t *object.VolumeTask) []*object.Pod {
	disturbs := func(m object.PodVolume) bool { return m.Source.ID == x.Spec.Source.ID && t.Disturbs(&m) }
	return slices.DeleteFunc(v.PodsUsing(v.NamesOfData(x)), func(p *object.Pod) bool {
		return p.Spec.Node == "" || !slices.ContainsFunc(p.Spec.Volumes, disturbs)
	})
}

// TaskRefusal returns an error if a snapshot or a restore would stop pods that cannot be spared, and does not allow that.
func (v *Snapshot) TaskRefusal(x *object.PersistentVolume, t *object.VolumeTask) error {
	short := v.Shortage(spare.Stop{Cause: spare.CauseOf(t), Pods: v.DisturbedBy(x, t)})
	if short == nil {
		return nil
	}
	hint := "No pod was stopped. Try again when more pods are ready, or add --allow-outage to accept the outage."
	if short.Majority && short.Missing == "" { // waiting would not help
		hint = "No pod was stopped. Too many members share the volume. Add --allow-outage to accept the outage."
	}
	return &object.Error{
		Code: object.CodeGuard, Ref: x.Ref(), Hint: hint,
		Message: fmt.Sprintf("the %s would cause an outage: %s", t.Do, short.Outage()),
	}
}
