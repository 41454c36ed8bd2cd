package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// Disruptions returns sentences about the part of a pod in a preemption, and about a disruption budget that keeps it
// from moving. It leaves out what the client may not read.
func Disruptions(ctx context.Context, cl *client.Client, p *object.Pod) (out []string) {
	if p.Spec.Preempted {
		out = append(out, fmt.Sprintf("%s was %s, which needed its room on %s.", p.Name, p.Spec.StopWhy, p.Spec.Node))
	}
	if t := p.Spec.Pod; t != nil && t.Preempt {
		if p.Spec.Node == "" && !p.Spec.Stop {
			out = append(out, fmt.Sprintf("%s has the priority %d, and may preempt pods of lower priority if it fits on no node.", p.Name, t.Priority))
		}
		for _, e := range preemptions(ctx, cl, p.Namespace) {
			if strings.HasSuffix(e.Spec.Message, " by pod "+p.Name) && !e.Spec.Last.Before(p.CreatedAt) {
				out = append(out, preemptionText(e))
			}
		}
	}
	if isLeaving(ctx, cl, p) {
		for _, b := range (&lookup.Budgets{Client: cl}).Exhausted(ctx, p) {
			out = append(out, fmt.Sprintf("%s has to leave %s, but %s. It moves when more pods are ready, or when the budget is lowered.", p.Name, p.Spec.Node, b))
		}
	}
	return out
}

// isLeaving reports whether a drain or a rebalance is to move a pod.
func isLeaving(ctx context.Context, cl *client.Client, p *object.Pod) bool {
	if p.Spec.Node == "" || p.Tied() {
		return false
	}
	if p.Spec.Move {
		return true
	}
	n, err := client.Get[*object.Node](ctx, cl, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
	return err == nil && n.Spec.Drain
}

// withPreemption adds to the error about a missing pod that it was preempted, if an event says so.
func withPreemption(ctx context.Context, cl *client.Client, pod object.Ref, err error) error {
	var missing *object.Error
	if !errors.As(err, &missing) || missing.Code != object.CodeNotFound {
		return err
	}
	for _, e := range slices.Backward(preemptions(ctx, cl, pod.Namespace)) {
		if strings.HasPrefix(e.Spec.Message, "pod "+pod.Name+" on ") {
			explained := *missing
			explained.Hint = preemptionText(e)
			return &explained
		}
	}
	return err
}

// preemptions returns the events about preempted pods of a namespace, oldest first.
func preemptions(ctx context.Context, cl *client.Client, namespace string) []*object.Event {
	events, _ := client.List[*object.Event](ctx, cl, object.KindEvent, client.ListOptions{Namespace: namespace}) // they only add detail
	events = slices.DeleteFunc(events, func(e *object.Event) bool { return e.Spec.Reason != "preempted" })
	slices.SortStableFunc(events, func(a, b *object.Event) int { return a.Spec.Last.Compare(b.Spec.Last) })
	return events
}

func preemptionText(e *object.Event) string {
	return fmt.Sprintf("%s, %s ago.", phrase.Capital(e.Spec.Message), phrase.Age(e.Spec.Last, time.Now()))
}
