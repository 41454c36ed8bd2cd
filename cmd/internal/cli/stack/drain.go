package stack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view/planview"
)

// DrainOptions are the flags of a drain.
type DrainOptions struct {
	AutoApprove bool
	NoWait      bool
	AllowOutage bool
	Timeout     object.Duration // the time for moving volumes does not count
}

// Drain drains a node without its volumes, or follows the drain that has begun.
func Drain(s *cli.Session, cl *client.Client, node object.Ref, options DrainOptions) error {
	o := object.Operation{Name: object.OperationDrain, On: []object.Ref{node}}
	p, planErr := cl.MakePlan(s.Ctx, &plan.Request{Operation: &o}, nil)
	if planErr == nil { // after an error the drain itself reports what is wrong
		s.Diagnose(p.Warnings)
		if err := showDrain(s, p); err != nil {
			return err
		}
	}
	if err := cl.StartDrain(s.Ctx, node.Name, options.AllowOutage); err != nil {
		if planErr != nil {
			return err
		}
		return withDrainAdvice(err, p)
	}
	if fmt.Fprintf(s.Stdout, "%s is being drained\n", node.Name); options.NoWait {
		return nil
	}
	return followDrain(s, cl, node.Name, options, false)
}

// withDrainAdvice gives the advice of a plan to an error that reports exactly the outages of that plan.
func withDrainAdvice(err error, p *object.Plan) error {
	got, isRefused := errors.AsType[*object.Error](err)
	expected, hasOutages := errors.AsType[*object.Error](p.Forecast.Outages.Refusal())
	if isRefused && hasOutages && got.Message == expected.Message {
		got.Hint = planview.DrainAdvice(p)
	}
	return err
}

// followDrain waits until the pods have left a node and it can be shut down.
func followDrain(s *cli.Session, cl *client.Client, node string, options DrainOptions, withVolumes bool) error {
	ctx, cancel := context.WithTimeout(s.Ctx, options.Timeout.D())
	defer cancel()
	if err := awaitDrained(ctx, s, cl, node, false, withVolumes); err != nil {
		return err
	}
	return newTracker(ctx, s, cl, false).confirmDrained(node, options.AllowOutage)
}

// stopAdvice says how to end a drain that waits for a replacement in vain.
const stopAdvice = "To stop a pod without a replacement: berth delete --now -n NAMESPACE POD"

// showDrain prints the forecast of a drain, and warns of the pods that it would wait for in vain.
func showDrain(s *cli.Session, p *object.Plan) error {
	if err := printPlan(s, s.Stdout, p); err != nil {
		return err
	}
	fmt.Fprintln(s.Stdout)
	f := &p.Forecast
	warnings := planview.BlockedFindings(f.Blocked, object.SeverityWarning)
	if len(f.Unplaced) > 0 && slices.ContainsFunc(f.Stays, func(x object.Placement) bool { return x.Workload.IsZero() }) {
		warnings = append(warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "The drain would wait for capacity",
			Detail: "A pod whose replacement fits on no node or exceeds a quota keeps running, unless a disruption budget allows its stop. " + stopAdvice})
	}
	s.Diagnose(warnings)
	return nil
}

// confirmDrains is confirmDrained for the nodes of an operation that has been applied.
func (t tracker) confirmDrains(r *object.ApplyRequest) error {
	if r.Plan.Operation.Name != object.OperationDrain {
		return nil
	}
	ctx, cancel := context.WithTimeout(t.ctx, overtime)
	defer cancel()
	t.ctx = ctx
	for _, node := range r.Plan.Operation.On {
		if err := t.confirmDrained(node.Name, r.AllowOutage); err != nil {
			return err
		}
	}
	return nil
}

// confirmDrained reports a node as drained as soon as it is safe to shut it down.
func (t tracker) confirmDrained(node string, allowOutage bool) error {
	if !allowOutage || t.mayBeInRotation(node) || t.mayHandOver() {
		switch outages, err := t.awaitSafe(node, allowOutage); {
		case err == nil:
		case t.s.Ctx.Err() != nil:
			return drainInterrupted(t.s, node)
		case t.ctx.Err() != nil:
			return notSafe(node, outages)
		default:
			return err
		}
	}
	if allowOutage {
		t.warnOfMajority(node)
	}
	fmt.Fprintf(t.out, "%s is drained. To schedule pods on it again: berth node uncordon %[1]s\n", node)
	return nil
}

// warnOfMajority warns if the masters need a node's machine. The user may have accepted only the outages of the
// forecast, which does not cover the masters.
func (t tracker) warnOfMajority(node string) {
	masters, err := t.client.Masters(t.ctx)
	if err != nil || !slices.ContainsFunc(masters, func(m object.Master) bool { return !m.Alive || m.Problem != "" }) {
		return // the next request would wait for the reports of nodes
	}
	outages, _ := t.client.Outages(t.ctx, node) // the drain has succeeded either way
	for _, o := range outages {
		if o.Masters {
			fmt.Fprintf(t.s.Stderr, "Warning: without the machine of %s, %s.\n", node, o)
		}
	}
}

// notSafe returns the error for a drain whose time has run out.
func notSafe(node string, outages object.DrainOutages) error {
	e := &object.Error{Code: object.CodeTimeout, Ref: object.Ref{Kind: object.KindNode, Name: node},
		Message: "is not safe to shut down: " + cmp.Or(outages.String(), "the other nodes have not confirmed their pods in time"),
		Hint:    "To wait again: berth node drain " + node}
	if slices.ContainsFunc(outages, func(o object.DrainOutage) bool { return o.Handover == object.HandoverFailed }) {
		e.Hint += "\nTo restart the primary once more, first end the drain: berth node uncordon " + node
	}
	if len(outages) == 0 || slices.ContainsFunc(outages, isAcceptable) {
		e.Hint += "\nTo accept the outage: berth node drain " + node + " --allow-outage"
	}
	return e
}

// isAcceptable reports whether --allow-outage covers an outage. It does not skip the waits for load balancers and handovers.
func isAcceptable(o object.DrainOutage) bool { return !o.Transient() }

// mayHandOver reports whether any stateful set has a primary probe.
func (t tracker) mayHandOver() bool {
	sets, err := client.List[*object.StatefulSet](t.ctx, t.client, object.KindStatefulSet, client.ListOptions{})
	return err != nil || slices.ContainsFunc(sets, func(set *object.StatefulSet) bool { return set.Spec.Pod.PrimaryProbe() != nil })
}

func (t tracker) mayBeInRotation(node string) bool {
	n, err := client.Get[*object.Node](t.ctx, t.client, object.Ref{Kind: object.KindNode, Name: node})
	return err != nil || n.Status.Network.InRotation
}

// awaitSafe waits until the workloads and ingresses can spare a node, unless the masters are too old to check that.
// With an error, it returns the last outages.
func (t tracker) awaitSafe(node string, allowOutage bool) (last object.DrainOutages, _ error) {
	for {
		outages, err := t.client.Outages(t.ctx, node)
		if allowOutage {
			outages = slices.DeleteFunc(outages, isAcceptable)
		}
		switch {
		case object.IsCode(err, object.CodeNotFound), err == nil && len(outages) == 0:
			if len(last) > 0 && !allowOutage {
				fmt.Fprintf(t.out, "%s: now safe to shut down\n", node)
			}
			return nil, nil
		case err != nil:
			return last, err
		case outages.String() != last.String():
			fmt.Fprintf(t.out, "%s: not safe to shut down yet: %s\n", node, outages)
		}
		last = outages
		select {
		case <-t.ctx.Done():
			return last, t.ctx.Err()
		case <-time.After(budgetPause):
		}
	}
}

func drainInterrupted(s *cli.Session, node string) error {
	fmt.Fprintf(s.Stderr, "\nInterrupted. The drain continues; end it with: berth node uncordon %s\n", node)
	return cli.ExitCode(cli.ExitError)
}

// awaitDrained waits until no pod that can move is left on a node. It suggests moving the node's volumes, unless the
// drain was asked to do that.
func awaitDrained(ctx context.Context, s *cli.Session, cl *client.Client, node string, quiet, withVolumes bool) error {
	out := s.Stdout
	if quiet {
		out = io.Discard
	}
	began := time.Now()
	budgets := &drainBudgets{Budgets: lookup.Budgets{Client: cl}, node: node}
	var mu sync.Mutex // for out
	say := func(text string) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintf(out, "%s: %s\n", node, text)
	}
	var reporter sync.WaitGroup
	waiting, stop := context.WithCancel(ctx)
	if !quiet {
		reporter.Go(func() { budgets.report(waiting, say) })
	}
	d, err := cl.AwaitDrained(ctx, node, func(left int) { say(cli.Plural(left, "pod") + " left") })
	stop()
	reporter.Wait()
	switch {
	case err == nil:
		if len(d.Tied) > 0 {
			fmt.Fprintf(out, "%s: not moved because of local volumes: %s\n", node, strings.Join(d.Tied, ", "))
		}
		if len(d.Unowned) > 0 {
			fmt.Fprintf(out, "%s: not moved, since no workload would replace them: %s\n", node, strings.Join(d.Unowned, ", "))
		}
		if !withVolumes {
			fmt.Fprint(out, suggestMoves(s, cl, node))
		}
		return nil
	case s.Ctx.Err() != nil:
		return drainInterrupted(s, node)
	case ctx.Err() != nil && len(d.Runs) > 0:
		return budgets.explain(s.Ctx, &object.Error{Code: object.CodeTimeout, Ref: object.Ref{Kind: object.KindNode, Name: node}, Message: fmt.Sprintf("%s left after %s, of which these run to completion: %s", cli.Plural(d.Left, "pod"), object.Duration(time.Since(began).Round(time.Second)), strings.Join(d.Runs, ", ")),
			Hint: "A drain waits for the runs of jobs. To stop one immediately: berth delete -n NAMESPACE POD"})
	case ctx.Err() != nil:
		return budgets.explain(s.Ctx, &object.Error{Code: object.CodeTimeout, Ref: object.Ref{Kind: object.KindNode, Name: node}, Message: fmt.Sprintf("%s left after %s", cli.Plural(d.Left, "pod"), object.Duration(time.Since(began).Round(time.Second))),
			Hint: "Their replacements may fit on no other node, exceed a quota, or wait for an image. See: berth get pods -A, berth get image_pulls -A, and berth why POD. " + stopAdvice})
	}
	return err
}
