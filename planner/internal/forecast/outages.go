package forecast

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// drainOutages returns the workloads that have too few ready pods when a drain has ended and its nodes are shut down.
// A workload that had too few before is among them only if it loses another one.
func drainOutages(before, after *state.Snapshot, s scope, o *object.Operation) (out object.DrainOutages) {
	if o == nil || o.Name != object.OperationDrain {
		return nil
	}
	var staying []object.Ref
	for _, n := range o.On {
		staying = append(staying, after.ServingOn(n.Name)...)
	}
	for _, workload := range sortedRefs(s) {
		is, short := after.OutageOf(workload, nil)
		if !short {
			continue
		}
		if was, _ := before.OutageOf(workload, nil); is.Ready < was.Ready || slices.Contains(staying, workload) {
			out = append(out, is)
		}
	}
	return out
}
