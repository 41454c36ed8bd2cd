package review

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/words"
)

// warnOfDegraded names the workloads that a successful plan leaves degraded.
func (rv *reviewer) warnOfDegraded(_ *state.Snapshot, p *object.Plan) {
	var list []string
	for _, x := range p.Forecast.Degraded {
		if rv.reads(x.Workload) {
			list = append(list, fmt.Sprintf("%s will have %d of %s ready and up to date", x.Workload.Address(), x.Ready, words.Counted(x.Want, "pod")))
		}
	}
	if len(list) > 0 {
		rv.add(object.Diagnostic{Summary: "Workloads stay degraded", Detail: words.FirstOf(list, "; ") + "."})
	}
}
