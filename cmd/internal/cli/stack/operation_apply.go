package stack

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/stacks/outcome"
)

// followOperation follows a committed operation to its end, and compares that with its plan.
func (t tracker) followOperation(p *object.Plan) (applyResult, error) {
	s, began := t.s, time.Now()
	if len(p.Operation.Moves) > 0 {
		fmt.Fprintln(t.out)
	}
	end, err := t.awaitMoves(p.Operation, movedVolumes(p.Operation))
	if err != nil {
		return applyResult{}, err
	}
	ctx, cancel := context.WithTimeout(t.ctx, p.Forecast.Duration.D()+overtime)
	defer cancel()
	for i, on := range p.Operation.On {
		failed, err := t.awaitOperation(ctx, p.Operation, i)
		switch {
		case s.Ctx.Err() != nil:
			if on.Kind != object.KindNode { // for a drain this has been printed, with how to end it
				fmt.Fprintf(s.Stderr, "\nInterrupted. The operation continues on the masters.\n")
			}
			return applyResult{}, cli.ExitCode(cli.ExitError)
		case err != nil && t.ctx.Err() != nil:
			return applyResult{}, &object.Error{Code: object.CodeTimeout, Ref: on, Message: "the operation is committed, but did not finish before --timeout expired", Hint: "It continues on the masters."}
		case err != nil:
			return applyResult{}, err
		case failed != nil:
			end.Phase, end.Object, end.Reason, end.Message = object.RevisionFailed, on, failed.Reason, failed.Message
		}
	}
	took := object.Duration(time.Since(began).Round(100 * time.Millisecond))
	rev, err := operationResult(s, t.client, p, end, took)
	if err != nil {
		return applyResult{}, err
	}
	state := outcome.Of(outcome.History{Revision: rev}).State
	return applyResult{Outcome: state, Status: &rev.Status, Duration: took, revision: rev, operation: p.Operation}, nil
}

// overtime is how much longer than planned pods may take to leave their nodes, since their
// replacements may not fit. Rollouts have deadlines of their own.
const overtime = 5 * time.Minute

// awaitOperation waits until an operation has ended for its ith object: a node is drained, a
// deployment is rolled out, or a pod is gone. If a rollout has not done what was planned, it
// returns a status with the reason.
func (t tracker) awaitOperation(ctx context.Context, o *object.Operation, i int) (failed *object.RolloutStatus, err error) {
	s, cl, on := t.s, t.client, o.On[i]
	switch {
	case on.Kind == object.KindNode:
		return nil, awaitDrained(ctx, s, cl, on.Name, t.out == io.Discard, o.MoveVolumes)
	case on.Kind == object.KindVolume:
		return nil, nil // see awaitMoves
	case o.Name == object.OperationScale:
		return t.awaitScale(ctx, o, i)
	case on.Kind.Rolls():
		w, err := t.rollout(on, false)
		if err != nil {
			return nil, err
		}
		return operationShortfall(o, w), nil
	default:
		_, err := cl.WaitFor(ctx, on, func(o object.Object) (bool, error) {
			p, there := o.(*object.Pod)
			return !there || p.Terminal(), nil
		})
		if ctx.Err() != nil && s.Ctx.Err() == nil {
			err = &object.Error{Code: object.CodeTimeout, Ref: on, Message: "is still on its node, and should have moved " + object.Duration(overtime).String() + " ago",
				Hint: "Its replacement may fit on no other node, or exceed a quota. See: berth get pods -A, and berth why POD."}
		}
		return nil, err
	}
}

// operationShortfall returns why a workload whose rollout has ended is not as an operation planned
// it, or nil.
func operationShortfall(o *object.Operation, w object.Workload) *object.RolloutStatus {
	r, _ := w.Rollout()
	switch st := r.Status; {
	case st.Phase == object.RolloutFailed, st.Phase == object.RolloutPaused && st.Reason != "":
		return st
	case st.Phase == object.RolloutPaused && o.Name == object.OperationRestart:
		return &object.RolloutStatus{Reason: "paused", Message: "The rollout is paused by hand. Continue it with: berth rollout resume " + object.Named(w)}
	}
	return nil
}

// operationResult compares the nodes of pods with those in the plan. It returns the result as a
// revision, since operations have no object of their own.
func operationResult(s *cli.Session, cl *client.Client, p *object.Plan, end object.RevisionStatus, took object.Duration) (*object.Revision, error) {
	out := &object.Revision{Status: end}
	out.Spec.Time = time.Now().Add(-took.D())
	out.Spec.Duration = p.Forecast.Duration
	out.Spec.Placements = map[string]string{}
	out.Status.Ended = out.Spec.Time.Add(took.D())
	pods, err := client.List[*object.Pod](s.Ctx, cl, object.KindPod, client.ListOptions{Rows: true})
	if err != nil {
		return nil, err
	}
	at, started := make(map[object.Ref]string, len(pods)), map[object.Ref]bool{}
	for _, pod := range pods {
		at[pod.Ref()], started[pod.Ref()] = pod.Spec.Node, pod.Spec.Node != "" && pod.Created > p.Index
	}
	excused := mayLackPlannedPods(s, cl, p)
	for _, x := range p.Forecast.Placements {
		name := x.Pod.Namespace + "/" + x.Pod.Name
		out.Spec.Placements[name] = x.Node
		if x.Temporary || !started[x.Pod] && excused[x.Workload] {
			continue
		}
		if at[x.Pod] == x.Node {
			out.Status.Kept++
			continue
		}
		d := object.Deviation{Pod: name, Planned: x.Node, Actual: at[x.Pod]}
		if d.Actual == "" {
			d.Why = "it no longer exists"
		}
		out.Status.Deviations = append(out.Status.Deviations, d)
	}
	slices.SortFunc(out.Status.Deviations, func(a, b object.Deviation) int { return cmp.Compare(a.Pod, b.Pod) })
	return out, nil
}

// mayLackPlannedPods returns the workloads of a plan that need not have all of its pods: autoscaling has changed their
// number since, or they were scaled during a rollout whose later steps the forecast includes.
func mayLackPlannedPods(s *cli.Session, cl *client.Client, p *object.Plan) map[object.Ref]bool {
	out := map[object.Ref]bool{}
	for _, x := range p.Forecast.Autoscaled {
		if w, err := client.Get[object.Workload](s.Ctx, cl, x.Workload); err == nil {
			r, _ := w.Rollout()
			out[x.Workload] = r.Status.Scale != nil && r.Status.Scale.At.After(p.Time)
		}
	}
	if p.Operation.Name != object.OperationScale {
		return out
	}
	for _, ref := range p.Operation.On {
		if w, err := client.Get[object.Workload](s.Ctx, cl, ref); err == nil {
			r, _ := w.Rollout()
			out[ref] = out[ref] || r.Status.Phase != object.RolloutStable
		}
	}
	return out
}

// printCommittedOperation prints how to follow an operation after --detach.
func printCommittedOperation(s *cli.Session, o *object.Operation) {
	if o.Name == object.OperationRebalance {
		fmt.Fprintf(s.Stdout, "Moving %s. Each is stopped when its replacement is ready. Follow it with: berth get pods -A\n", cli.Plural(len(o.On), "pod"))
		return
	}
	for i, ref := range o.On {
		switch o.Name {
		case object.OperationDrain:
			fmt.Fprintf(s.Stdout, "%s is being drained. Follow it with: %s\n", ref.Name, followCommand(o, ref))
		case object.OperationMove:
			fmt.Fprintf(s.Stdout, "%s is being moved. Follow it with: %s\n", ref, followCommand(o, ref))
		case object.OperationRestart:
			fmt.Fprintf(s.Stdout, "%s restarts step by step. Follow it with: berth rollout status -n %s %s\n", ref, ref.Namespace, ref.Name)
		case object.OperationScale:
			if o.Release {
				fmt.Fprintf(s.Stdout, "%s is no longer held.\n", ref)
				continue
			}
			fmt.Fprintf(s.Stdout, "%s gets %s. Follow it with: berth rollout status -n %s %s\n", ref, cli.Plural(o.Replicas[i], "pod"), ref.Namespace, ref.Name)
		}
	}
}
