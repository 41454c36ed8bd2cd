package review

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfShortLeases warns of values of stop_when_cut_off that nodes and masters round up.
func (rv *reviewer) warnOfShortLeases(_ *state.Snapshot, p *object.Plan) {
	const shortest = object.Duration(timing.ShortestLease)
	for w := range query.WrittenBy[object.Workload](p) {
		if t := object.TemplateOf(w); t != nil && t.StopWhenCutOff != 0 && t.StopWhenCutOff < shortest {
			rv.warn(w.Ref(), "pod.stop_when_cut_off", "Lease is too short",
				"%s counts as %s, because the loss of one master could otherwise stop healthy pods. Set stop_when_cut_off to %[2]s or more.", t.StopWhenCutOff, shortest)
		}
	}
}
