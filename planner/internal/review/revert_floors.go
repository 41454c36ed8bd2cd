package review

import (
	"fmt"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// announceRevertFloors names every workload of which the revert may stop a ready pod.
func (rv *reviewer) announceRevertFloors(_ *state.Snapshot, p *object.Plan) {
	var list []string
	for _, a := range p.Forecast.Lowest {
		if a.RevertFloor > 0 && rv.reads(a.Workload) {
			list = append(list, fmt.Sprintf("%s (down to %d ready)", a.Workload.Address(), a.RevertFloor))
		}
	}
	if len(list) == 0 {
		return
	}
	detail := "If this apply fails or is aborted, its revert may lack the capacity to start pods first. It then stops one ready pod at a time of " + strings.Join(list, ", ") + "." +
		"\nTo avoid that, add capacity. A disruption budget or --min-ready can forbid it, but the revert may then fail."
	rv.add(object.Diagnostic{Summary: "Revert may stop ready pods", Detail: detail})
}
