package stack

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
)

// PlanRebalanceCmd is `berth plan rebalance`.
type PlanRebalanceCmd struct {
	MaxMoved uint           `placeholder:"N" default:"10" help:"Maximum number of pods to move."`
	MinReady *object.Amount `placeholder:"N|%" group:"guards" help:"Refuse the plan (exit code 5) if a workload would fall below this number or percentage of ready pods."`
	PlanOutput
	ExplainFlag
}

// Run plans the moves that the masters choose.
func (c *PlanRebalanceCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	return planOperation(s, cl, object.Operation{Name: object.OperationRebalance, Most: int(c.MaxMoved)}, c.PlanOutput, c.options(GuardFlags{MinReady: c.MinReady}, lookup.PinFlag{}, c.ExplainFlag))
}
