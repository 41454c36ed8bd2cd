package main

import (
	"context"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/evaluator"
)

// EvaluateCmd is `berth evaluate`, which masters run as their child processes.
type EvaluateCmd struct{}

// Run answers the calls of a master.
func (EvaluateCmd) Run(s *session) error { return evaluator.Serve(s.stdin, s.stdout) }

// newEvaluator returns what evaluates HCL for a master, and a function that ends its processes.
func newEvaluator(planLimit object.Bytes) (evaluate func(context.Context) api.Evaluation, stop func()) {
	if planLimit <= 0 {
		planLimit = api.DefaultPlanLimit
	}
	pool := evaluator.NewPool(evaluator.LimitsFor(planLimit), "evaluate")
	return func(ctx context.Context) api.Evaluation { return pool.Begin(ctx) }, pool.Close
}
