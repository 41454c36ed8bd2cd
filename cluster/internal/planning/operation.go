package planning

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/commit"
	"github.com/berthdev/berth/cluster/internal/edit"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// applyOperation commits a sealed plan of an operation.
func (s *Service) applyOperation(ctx context.Context, by caller.Request, req *object.ApplyRequest) (object.Applied, error) {
	p := &req.Plan
	if p.Operation.Idle() {
		return object.Applied{}, &object.Error{Code: object.CodeInvalid, Message: "the plan moves nothing: there is nothing to apply"}
	}
	if !p.Operation.Applicable() {
		return object.Applied{}, &object.Error{Code: object.CodeInvalid, Message: "a plan of " + p.Operation.Name + " only shows what would happen: there is nothing to apply"}
	}
	if p.Operation.Hold && s.Format < object.Needs(p.Operation).Format { // a master of an earlier release would drop the hold
		return object.Applied{}, &object.Error{Code: object.CodeInvalid, Message: "not all masters can hold a number of pods yet", Hint: "Upgrade all masters first; see berth master list."}
	}
	index, err := s.Committer.Submit(ctx, by, commit.Submission{Apply: req, Build: func(r caller.Reader, c *object.Changeset) error {
		v := r.State
		made, err := edit.Operation(v, p)
		if err != nil {
			return err
		}
		c.Reason, c.Changes = made.Reason, made.Changes
		c.AddImageRecords(p.ImageRecords, v.Get)
		if s.Format >= object.KindOperationPlan.Since() {
			keepPlacements(v, p, c)
		}
		return nil
	}})
	return object.Applied{Index: index}, err
}

// operationTime is the shortest time for which the placements of an operation's plan are used; a
// long operation uses them for twice its forecast duration.
const operationTime = 10 * time.Minute

// keepPlacements stores the planned nodes of the pods that an operation starts, because an operation
// has no revision that stores them. Those of earlier operations stay while they are valid.
func keepPlacements(v *state.Snapshot, p *object.Plan, c *object.Changeset) {
	byNamespace := map[string][]object.Placement{}
	for _, x := range p.Forecast.Placements {
		byNamespace[x.Pod.Namespace] = append(byNamespace[x.Pod.Namespace], x)
	}
	until := c.Time.Add(max(operationTime, 2*p.Forecast.Duration.D()))
	for _, namespace := range slices.Sorted(maps.Keys(byNamespace)) {
		was, exists := state.Find[*object.OperationPlan](v, object.OperationPlanOf(namespace))
		spec := object.OperationPlanSpec{Nodes: map[string]string{}, Until: until}
		for name, node := range was.NodesAt(c.Time) {
			if spec.Nodes[name] = node; was.Spec.Until.After(until) {
				spec.Until = was.Spec.Until
			}
		}
		for _, x := range byNamespace[namespace] {
			spec.Nodes[namespace+"/"+x.Pod.Name] = x.Node
		}
		if exists {
			c.Update(was, &object.OperationPlan{Meta: was.Meta, Spec: spec})
		} else {
			c.Create(&object.OperationPlan{Meta: object.Meta{Kind: object.KindOperationPlan, Namespace: namespace, Name: object.OperationPlanName}, Spec: spec})
		}
	}
}
