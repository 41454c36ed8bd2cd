package stack

import (
	"cmp"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/planner"
)

// ConcessionFlags let the rollouts of one plan depart from their update blocks. A saved plan contains them.
type ConcessionFlags struct {
	StopFirst bool `group:"emergencies" help:"If new pods do not fit, stop ready pods one at a time to free capacity. The plan shows how many stay ready."`
	SkipSteps bool `group:"emergencies" help:"Roll out without canary steps, zone pauses and the checks of those. The revision and the audit log record this."`
}

func (f ConcessionFlags) concessions() object.Concessions { return object.Concessions(f) }

// AllowFlags accept a plan that would otherwise be refused for its forecast.
type AllowFlags struct {
	AllowUnplaced bool `group:"emergencies" help:"Apply the plan even if some pods cannot be scheduled on any node yet."`
	AllowFailure  bool `group:"emergencies" help:"Start the rollout even if its forecast fails."`
}

// allow returns a job with these choices.
func (f AllowFlags) allow(job *applyJob) *applyJob {
	job.request.AllowUnplaced, job.request.AllowFailure = f.AllowUnplaced, f.AllowFailure
	return job
}

// checkForecast returns the reason for which the forecast of a plan refuses it.
func checkForecast(r *object.ApplyRequest) error {
	return cmp.Or(planner.CheckPlacement(r), planner.CheckOutcome(r))
}
