package review

import (
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfSlowPods says how a rollout fails if the times of earlier pods hold.
func (rv *reviewer) warnOfSlowPods(_ *state.Snapshot, p *object.Plan) {
	if p.Forecast.TooSlow == "" {
		return
	}
	detail := "If the new pods take as long as earlier ones, the rollout fails: " + strings.TrimSuffix(p.Forecast.TooSlow, ".") + "." +
		"\nThe forecast assumes that they are faster. To allow more time, raise progress_deadline, or the timeout or deadline of a job."
	rv.add(object.Diagnostic{Summary: "Rollout may time out", Detail: detail})
}
