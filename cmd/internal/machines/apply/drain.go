package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/removal"
)

func (a *api) planDrain(ctx context.Context, step *machines.Step) (*object.Plan, error) {
	drain := object.Operation{Name: object.OperationDrain, On: []object.Ref{nodeRef(step.Machine)}, MoveVolumes: step.MoveVolumes}
	node, err := client.Get[*object.Node](ctx, a.Client, nodeRef(step.Machine))
	if err != nil {
		return nil, err
	}
	if node.Spec.Drain && !step.MoveVolumes {
		return a.planBegunDrain(ctx, &drain)
	}
	return a.MakePlan(ctx, &plan.Request{Operation: &drain}, nil)
}

// addForecast adds the masters' forecast and warnings to the drain at an index of a plan's steps.
func (a *api) addForecast(ctx context.Context, p *machines.Plan, index int) error {
	nodesJoin := slices.ContainsFunc(p.Steps[:index], func(s machines.Step) bool { return s.Kind == machines.StepJoin && s.Roles.Node })
	drain, err := a.planDrain(ctx, &p.Steps[index])
	if err != nil {
		if nodesJoin && !isTransient(err) {
			return ctx.Err() // the volumes may fit only on those nodes, and the step already shows their pauses
		}
		return fmt.Errorf("cannot plan the drain of %s: %w", p.Steps[index].Machine, err)
	}
	p.AddForecast(index, &drain.Forecast)
	staying, err := a.stayingVolumes(ctx, drain.Operation)
	if err != nil {
		return err
	}
	for _, warning := range drain.Warnings {
		premature := nodesJoin && slices.ContainsFunc(staying, func(v object.Ref) bool { return v.Address() == warning.Address })
		repeated := slices.ContainsFunc(p.Warnings, func(d object.Diagnostic) bool { return d.Detail == warning.Detail })
		if !premature && !repeated {
			p.Warnings = append(p.Warnings, warning)
		}
	}
	return nil
}

// drain empties a node, and waits until its shutdown causes only the outages that were approved.
func (r *run) drain(ctx context.Context, m *machine, step *machines.Step) error {
	if err := r.awaitRollouts(ctx, m.Name); err != nil {
		return err
	}
	drain, err := r.api.planDrain(ctx, step)
	if err != nil {
		return err
	}
	if err := r.api.checkMoves(ctx, drain); err != nil {
		return err
	}
	if added := unapprovedPauses(r.plan, step, &drain.Forecast); len(added) > 0 {
		return unapproved(strings.Join(added, "; "))
	}
	if err := r.recordScheduling(ctx, m); err != nil {
		return err
	}
	// The masters check the outages again when the drain begins, unless there are approved ones.
	allowOutage := step.Outage() || len(drain.Forecast.Outages) > 0
	if err := r.Operate(ctx, r.api.Client, drain, allowOutage); err != nil {
		return err
	}
	if step.MoveVolumes {
		if err := r.awaitImages(ctx, m.Name); err != nil {
			return err
		}
	}
	return r.await(ctx, func(ctx context.Context) ([]string, error) {
		outages, err := r.api.Outages(ctx, m.Name)
		if object.IsCode(err, object.CodeNotFound) { // masters before format 4
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		left, err := r.volumesLeft(ctx, step)
		return append(left, unapprovedOutages(r.plan, step, outages)...), err
	})
}

// stayingVolumes returns the volumes that a drain was asked to move, but for which the masters have found no target.
func (a *api) stayingVolumes(ctx context.Context, drain *object.Operation) (staying []object.Ref, _ error) {
	if !drain.MoveVolumes {
		return nil, nil
	}
	all, err := a.listVolumes(ctx)
	for _, v := range removal.Decide(drain.On[0].Name, all, nil).Lost {
		planned := slices.ContainsFunc(drain.Moves, func(move object.PlannedMove) bool { return move.Volume == v.Ref() })
		if !planned && !v.Moving() {
			staying = append(staying, v.Ref())
		}
	}
	return staying, err
}

// checkMoves returns an error if a drain would disturb the pods of a node that then has to stay for a volume.
func (a *api) checkMoves(ctx context.Context, drain *object.Plan) error {
	staying, err := a.stayingVolumes(ctx, drain.Operation)
	if err != nil {
		return err
	}
	if len(staying) > 0 {
		err := fmt.Errorf("no other node can take %s", staying[0])
		for _, warning := range drain.Warnings {
			err = withHint(err, warning.Detail)
		}
		return err
	}
	for _, move := range drain.Forecast.Moves {
		if move.Problem != "" {
			return fmt.Errorf("%s cannot move: %s", move.Volume, move.Problem)
		}
	}
	return nil
}

// volumesLeft describes the volumes that a drain should have moved. Their node must keep running.
func (r *run) volumesLeft(ctx context.Context, step *machines.Step) (left []string, _ error) {
	if !step.MoveVolumes {
		return nil, nil
	}
	all, err := r.api.listVolumes(ctx)
	for _, v := range removal.Decide(step.Machine, all, nil).Lost {
		left = append(left, v.Ref().String()+" is still on "+step.Machine)
	}
	return left, err
}

// awaitRollouts delays a drain that has not begun, because it could make a release fail and revert.
func (r *run) awaitRollouts(ctx context.Context, name string) error {
	node, err := client.Get[*object.Node](ctx, r.api.Client, nodeRef(name))
	if err != nil || node.Spec.Drain || r.AllowDegraded {
		return err
	}
	err = r.await(ctx, func(ctx context.Context) (waits []string, _ error) {
		revisions, err := list[*object.Revision](ctx, r.api, object.KindRevision, client.ListOptions{Rows: true})
		for _, revision := range revisions {
			if revision.Status.Phase == object.RevisionRunning {
				waits = append(waits, "the stack "+revision.Stack+" is rolling out")
			}
		}
		return waits, err
	})
	return withHint(err, "To drain during a rollout, plan again with --allow-degraded.")
}

// recordScheduling notes on the machine to which state its node has to return, unless an earlier step has done that.
func (r *run) recordScheduling(ctx context.Context, m *machine) error {
	earlier, err := m.host().ReadMark(ctx)
	if err != nil || earlier != nil && earlier.Restore != "" {
		return err
	}
	node, err := client.Get[*object.Node](ctx, r.api.Client, nodeRef(m.Name))
	if err != nil {
		return err
	}
	mark := r.plan.Mark
	mark.Restore = machines.NodeOf(node).Scheduling
	return m.host().Mark(ctx, mark)
}

func (r *run) cordon(ctx context.Context, m *machine) error {
	if err := r.recordScheduling(ctx, m); err != nil {
		return err
	}
	return r.updateNode(ctx, m.Name, func(n *object.Node) { n.Spec.Unschedulable = true })
}

func (r *run) uncordon(ctx context.Context, m *machine) error {
	mark, err := m.host().ReadMark(ctx)
	if err != nil || mark == nil || mark.Restore == "" {
		return err
	}
	if mark.Restore != machines.Drained {
		err := r.updateNode(ctx, m.Name, func(n *object.Node) {
			n.Spec.Drain = false
			n.Spec.Unschedulable = mark.Restore == machines.Cordoned
		})
		if err != nil && !object.IsCode(err, object.CodeNotFound) {
			return err
		}
	}
	mark.Restore = ""
	return m.host().Mark(ctx, *mark)
}

func (r *run) updateNode(ctx context.Context, name string, change func(*object.Node)) error {
	return r.retry(ctx, func(ctx context.Context) error {
		_, err := client.Update(ctx, r.api.Client, nodeRef(name), func(n *object.Node) error {
			change(n)
			return nil
		})
		return err
	})
}

// mostRebalanced limits the pods that move back after reboots.
const mostRebalanced = 100

// rebalance moves pods to the node that was drained last. The machines are complete without it, so it only warns.
func (r *run) rebalance(ctx context.Context) error {
	moves, err := r.api.MakePlan(ctx, &plan.Request{Operation: &object.Operation{Name: object.OperationRebalance, Most: mostRebalanced}}, nil)
	switch {
	case err != nil, moves.Operation.Idle():
	case len(moves.Forecast.Gaps) > 0:
		err = errors.New("that would interrupt a service")
	default:
		err = r.Operate(ctx, r.api.Client, moves, false)
	}
	if err != nil && ctx.Err() == nil {
		r.note("the pods were not rebalanced: %v; see berth plan rebalance", err)
	}
	return ctx.Err()
}
