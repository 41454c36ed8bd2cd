package stack

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/hcl"
)

// planConditions evaluates the conditions of configurations that depend on the plan's forecast. Failed
// checks are warnings, and a failed precondition or postcondition is an error. With show, the plan is
// printed before that error.
func planConditions(s *cli.Session, configs []*hcl.Configuration, made *planned, show bool) error {
	found := evaluateConditions(configs, made.plan)
	if !found.HasErrors() {
		s.Diagnose(found)
		return nil
	}
	if show {
		if err := showPlan(s, "text", made.plan); err != nil {
			return err
		}
	}
	s.Diagnose(found)
	return cli.ExitCode(cli.ExitError)
}

// evaluateConditions evaluates the conditions of each configuration against the whole plan.
func evaluateConditions(configs []*hcl.Configuration, p *object.Plan) (found object.Diagnostics) {
	for _, c := range configs {
		found = append(found, c.Judge(p)...)
	}
	return found
}
