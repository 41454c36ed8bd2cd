package stack

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/view/planview"
)

// ExplainFlag requests an explanation of one pod in a plan.
type ExplainFlag struct {
	Explain string `placeholder:"POD" group:"output" help:"Explain where the forecast places this pod, with the scores of the three best nodes and the reasons why others were rejected. Use NAMESPACE/POD if the name is ambiguous."`
}

// showExplanation prints the requested explanation below the plan. The plan's JSON contains it, and
// the formats for reviews have only the plan.
func showExplanation(s *cli.Session, format string, p *object.Plan) error {
	if p.Explanation == nil || format != "text" {
		return nil
	}
	fmt.Fprintln(s.Stdout)
	return planview.Explanation(s.Stdout, p.Explanation, s.Style(s.Stdout))
}
