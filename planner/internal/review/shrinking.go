package review

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfShrinking shows the outages for which the masters would refuse a scale-down.
func (rv *reviewer) warnOfShrinking(v *state.Snapshot, p *object.Plan) {
	for _, why := range v.ShrinkOutages(p) {
		rv.add(object.Diagnostic{Summary: plan.SummaryShrinkOutage,
			Detail: "Writes may stop until a person intervenes, because " + why + ". To accept that, pass --allow-outage."})
	}
}
