package planning

import (
	"context"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/imports"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/planner"
)

// Master is a voting master.
type Master = planner.LossMaster

// addLoss adds the verdicts to a plan for the loss of machines.
func (s *Service) addLoss(ctx context.Context, r caller.Reader, p *object.Plan) error {
	if p.Operation == nil || p.Operation.Name != object.OperationNodeLoss {
		p.Loss = nil // a client may have sent one
		return nil
	}
	c := planner.LossCluster{Masters: s.Masters(ctx, r.State), NodeTimeout: s.NodeTimeout, HasCopy: imports.HasCopy}
	return s.planner(ctx, r).AddLoss(ctx.Err, p, c)
}
