package review

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfTakenVolumeNames warns of a new member whose volume cannot get its usual name, because that of a
// renamed set still has it. Whatever mounts that name does not get the new member's data.
func (rv *reviewer) warnOfTakenVolumeNames(v *state.Snapshot, p *object.Plan) {
	for set, x := range query.WrittenBy[*object.StatefulSet](p) {
		if x.Op() == object.OpCreate {
			rv.checkVolumeNames(v, set)
		}
	}
}

func (rv *reviewer) checkVolumeNames(v *state.Snapshot, set *object.StatefulSet) {
	for i := range set.Spec.Pod.Volumes {
		own := &set.Spec.Pod.Volumes[i]
		for member := 0; own.Size != 0 && member < set.Replicas() && !query.HasMemberVolume(rv.after.Base, set.Ref(), member, own.Name); member++ {
			name := object.NewMemberVolume(set.Ref(), member, own).Ref()
			if have, ok := state.Find[*object.PersistentVolume](v, name); ok && have.Spec.Of != set.Ref() && rv.after.Get(have.Spec.Of) != nil {
				rv.warn(set.Ref(), "", "Volume name is taken", "%s is the data of %s, so the volume of the new member gets a name with a suffix. "+
					"Workloads that mount %q, such as backup jobs, do not get the new member's data. After the apply, berth volume list shows its name.",
					name.Address(), have.Spec.Of.Address(), name.Name)
				break
			}
		}
	}
}
