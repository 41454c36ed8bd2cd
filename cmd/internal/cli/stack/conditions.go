package stack

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/hcl"
)

// planConditions evaluates the conditions of configurations that depend on the plan's forecast. Failed
// checks are warnings, and a failed precondition or postcondition is an error, like the refusals of its source. With show,
// the plan is printed before the errors.
func planConditions(s *cli.Session, configs []*hcl.Configuration, made *planned, refusals object.Diagnostics, show bool) error {
	found := append(evaluateConditions(configs, made.plan), refusals...)
	if !found.HasErrors() {
		s.Diagnose(found)
		return nil
	}
	if show {
		addLocalFindings(s, made.plan, nil)
		if err := showPlan(s, "text", made.plan); err != nil {
			return err
		}
	}
	s.Diagnose(found)
	if len(refusals) > 0 {
		return cli.ExitCode(cli.ExitPolicy)
	}
	return cli.ExitCode(cli.ExitError)
}

// evaluateConditions evaluates the conditions of each configuration against the whole plan.
func evaluateConditions(configs []*hcl.Configuration, p *object.Plan) (found object.Diagnostics) {
	for _, c := range configs {
		found = append(found, c.Judge(p)...)
	}
	return found
}
