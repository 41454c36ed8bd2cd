package review

import (
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfFailingRevert says why the revert of a plan would fail, and what helps.
func (rv *reviewer) warnOfFailingRevert(_ *state.Snapshot, p *object.Plan) {
	revert := p.Forecast.Revert
	if revert.Failure == "" {
		return
	}
	detail := "If this apply fails or is aborted, Berth could not restore the previous version: " + strings.TrimSuffix(revert.Failure, ".") + "."
	if revert.LacksCapacity {
		detail += "\nTo avoid that, add capacity first, or change fewer workloads at a time."
	} else {
		detail += "\nRemove that cause first, or plan with --on-failure pause and correct a failure with another apply."
	}
	rv.add(object.Diagnostic{Summary: "Revert would fail", Detail: detail})
}
