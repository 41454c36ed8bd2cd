package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// Disruptions returns sentences about the part of a pod in a preemption, and about a disruption budget that keeps it
// from moving. It leaves out what the client may not read.
func Disruptions(ctx context.Context, cl *client.Client, p *object.Pod) []string {
	return disruptionsOf(ctx, cl, surroundingsOf(ctx, cl, p.Namespace), p)
}

func disruptionsOf(ctx context.Context, cl *client.Client, around surroundings, p *object.Pod) (out []string) {
	if p.Spec.Preempted {
		out = append(out, fmt.Sprintf("%s was %s, which needed its capacity on %s.", p.Name, p.Spec.StopWhy, p.Spec.Node))
	}
	if t := p.Spec.Pod; t != nil && t.Preempt {
		if p.Spec.Node == "" && !p.Spec.Stop {
			out = append(out, fmt.Sprintf("%s has the priority %d, and may preempt pods of lower priority if it fits on no node.", p.Name, t.Priority))
		}
		for _, e := range around.preemptions() {
			if strings.HasSuffix(e.Spec.Message, " by pod "+p.Name) && !e.Spec.Last.Before(p.CreatedAt) {
				out = append(out, preemptionText(e))
			}
		}
	}
	return append(out, disruptionsAmong(ctx, cl, around, []*object.Pod{p})...)
}

// printDisruptions prints a paragraph for each sentence of disruptionsAmong.
func printDisruptions(s *cli.Session, cl *client.Client, around surroundings, pods []*object.Pod) {
	for _, text := range disruptionsAmong(s.Ctx, cl, around, pods) {
		fmt.Fprintf(s.Stdout, "\n%s\n", text)
	}
}

// disruptionsAmong returns sentences about some pods of one workload: the last preemption if one of them waits for room,
// and the first one that a disruption budget keeps from moving.
func disruptionsAmong(ctx context.Context, cl *client.Client, around surroundings, pods []*object.Pod) (out []string) {
	if i := slices.IndexFunc(pods, func(p *object.Pod) bool { return p.Spec.Node == "" && !p.Spec.Stop && !p.Owner.IsZero() }); i >= 0 {
		for _, e := range slices.Backward(around.preemptions()) {
			if owner := pods[i].Owner; owner == e.Spec.About || owner.Kind == object.KindReplicaSet && strings.HasPrefix(e.Spec.Message, "pod "+owner.Name+"-") {
				out = append(out, preemptionText(e))
				break
			}
		}
	}
	drained := sync.OnceValue(func() map[string]bool {
		nodes, _ := around.nodes() // they only add detail
		names := map[string]bool{}
		for _, n := range nodes {
			names[n.Name] = n.Spec.Drain
		}
		return names
	})
	leaves := func(p *object.Pod) bool {
		return p.Spec.Node != "" && !p.Spec.Stop && !p.Tied() && (p.Spec.Move || drained()[p.Spec.Node])
	}
	if i := slices.IndexFunc(pods, leaves); i >= 0 {
		p, when := pods[i], "when more pods are ready, or when the budget is lowered"
		if p.Owner.Kind == object.KindReplicaSet {
			when = "once its replacement is ready, if the budget can spare it then"
		}
		for _, b := range (&lookup.Budgets{Client: cl}).Exhausted(ctx, p) {
			out = append(out, fmt.Sprintf("%s has to leave %s, but %s. It moves %s.", p.Name, p.Spec.Node, b, when))
		}
	}
	return out
}

// withPreemption adds to the error about a missing pod that it was preempted, if an event says so.
func withPreemption(around surroundings, pod object.Ref, err error) error {
	var missing *object.Error
	if !errors.As(err, &missing) || missing.Code != object.CodeNotFound {
		return err
	}
	for _, e := range slices.Backward(around.preemptions()) {
		if strings.HasPrefix(e.Spec.Message, "pod "+pod.Name+" on ") {
			explained := *missing
			explained.Hint = preemptionText(e)
			return &explained
		}
	}
	return err
}

func preemptionText(e *object.Event) string {
	return fmt.Sprintf("%s, %s ago.", phrase.Capital(e.Spec.Message), phrase.Age(e.Spec.Last, time.Now()))
}
