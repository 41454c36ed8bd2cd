package stack

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view/planview"
)

// blockedError returns an error for an operation that would cause an outage or that disruption budgets would keep from
// ending, unless the request accepts that.
func blockedError(r *object.ApplyRequest) error {
	p := &r.Plan
	if shrinksTooFar(p) && !r.AllowOutage {
		return &object.Error{Code: object.CodeGuard, Message: "the plan removes the primary or the majority of a stateful set", Hint: "To accept an outage, pass --allow-outage."}
	}
	if !planview.IsBlocked(p) || r.AllowOutage {
		return nil
	}
	if len(p.Forecast.Blocked) == 0 {
		return withDrainAdvice(p.Forecast.Outages.Refusal(), p)
	}
	first := p.Forecast.Blocked[0]
	e := &object.Error{Code: object.CodeGuard, Hint: planview.BudgetAdvice,
		Message: fmt.Sprintf("%s could not be moved: in namespace %s, %s", cli.Plural(len(p.Forecast.Blocked), "pod"), first.Workload.Namespace, first.Reason)}
	if o := p.Operation; o.Name == object.OperationDrain && len(o.On) == 1 {
		e.Hint += " To start the drain anyway, without moving volumes: berth node drain " + o.On[0].Name + " --allow-outage"
	}
	return e
}

func shrinksTooFar(p *object.Plan) bool {
	return slices.ContainsFunc(p.Warnings, func(d object.Diagnostic) bool { return d.Summary == plan.SummaryShrinkOutage })
}

// ShrinkFlag accepts the outage of a scale-down.
type ShrinkFlag struct {
	AllowOutage bool `group:"emergencies" help:"Accept a plan that leaves a service without pods, or removes the primary or the majority of a stateful set."`
}

// budgetPause is the time between two looks at the disruption budgets that a drain may wait for.
const budgetPause = 2 * time.Second

// drainBudgets follows the disruption budgets of the pods on a node.
type drainBudgets struct {
	lookup.Budgets
	node string
}

// exhausted describes the budgets that keep pods on the node now.
func (d *drainBudgets) exhausted(ctx context.Context) (out []string) {
	pods, _ := client.List[*object.Pod](ctx, d.Client, object.KindPod, client.ListOptions{Node: d.node, Rows: true}) // the drain's watch reports errors
	for _, b := range d.Exhausted(ctx, slices.DeleteFunc(pods, (*object.Pod).Tied)...) {
		out = append(out, fmt.Sprintf("in namespace %s, %s", b.Workload.Namespace, b))
	}
	return out
}

// awaitedImages describes the image pulls that keep pods on the node now.
func (d *drainBudgets) awaitedImages(ctx context.Context) (out []string) {
	pulls, _ := client.List[*object.ImagePull](ctx, d.Client, object.KindImagePull, client.ListOptions{}) // older masters lack the kind
	if len(pulls) == 0 {
		return nil
	}
	pods, _ := client.List[*object.Pod](ctx, d.Client, object.KindPod, client.ListOptions{Node: d.node, Rows: true})
	for _, x := range pulls {
		if !x.Status.Done && slices.ContainsFunc(pods, func(p *object.Pod) bool { return p.Owner == x.Spec.For }) {
			out = append(out, x.Spec.For.String()+" "+x.Waiting())
		}
	}
	return out
}

// report prints each budget and image that the drain begins to wait for, and each change of its numbers, until ctx ends.
func (d *drainBudgets) report(ctx context.Context, say func(string)) {
	var shown []string
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(budgetPause):
		}
		now := d.awaitedImages(ctx)
		for _, text := range d.exhausted(ctx) {
			now = append(now, "waiting for more ready pods: "+text)
		}
		for _, text := range now {
			if !slices.Contains(shown, text) {
				say(text)
			}
		}
		shown = now
	}
}

// explain adds the images and budgets that keep pods on the node to the error of a drain that has timed out.
func (d *drainBudgets) explain(ctx context.Context, e *object.Error) *object.Error {
	if list := d.awaitedImages(ctx); len(list) > 0 {
		e.Message += ": " + list[0]
		e.Hint = "The drain continues on the masters when the images have arrived. See: berth get image_pulls -A"
	}
	if list := d.exhausted(ctx); len(list) > 0 {
		e.Message += ": " + strings.Join(list[:min(len(list), 3)], "; ")
		if len(list) > 3 {
			e.Message += "; and " + cli.Plural(len(list)-3, "more budget")
		}
		e.Hint = planview.BudgetAdvice + " The drain continues on the masters. " + e.Hint
	}
	return e
}
