package machine

import (
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/evaluator"
)

// EvaluateCmd is `berth evaluate`, which masters run as their child processes.
type EvaluateCmd struct{}

// Run answers the calls of a master.
func (EvaluateCmd) Run(s *cli.Session) error { return evaluator.Serve(s.Stdin, s.Stdout) }
