package planning

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// revertFloorsSince is the format that brought object.Availability.RevertFloor.
const revertFloorsSince = 5

// guardRevertFloors returns the availabilities of a plan without the floors that --min-ready forbids. The apply of a
// saved plan can have a stricter guard than the plan had.
func guardRevertFloors(v *state.Snapshot, p *object.Plan, minReady *object.Amount) []object.Availability {
	if minReady == nil {
		return p.Forecast.Lowest
	}
	formerNames := map[object.Ref]object.Ref{}
	for i := range p.Changes {
		formerNames[p.Changes[i].Ref] = p.Changes[i].From
	}
	out := slices.Clone(p.Forecast.Lowest)
	for i, a := range out {
		d, ok := state.Find[*object.Deployment](v, cmp.Or(formerNames[a.Workload], a.Workload))
		if ok && a.RevertFloor < minReady.Of(d.Replicas(), true) {
			out[i].RevertFloor = 0
		}
	}
	return out
}
