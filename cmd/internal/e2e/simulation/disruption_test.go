package simulation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// isVoluntary reports, by its reason, whether a pod was stopped by a drain, a rebalance, a move or a preemption.
func isVoluntary(p *object.Pod) bool {
	return slices.ContainsFunc([]string{"is drained", "moved away", " moves to ", "preempted"}, func(s string) bool { return strings.Contains(p.Spec.StopWhy, s) })
}

// followPreemptions checks the priorities in each preemption of an entry.
func (w *world) followPreemptions(before *state.Snapshot, events []state.Event) {
	for _, e := range events {
		was, _ := e.Before.(*object.Pod)
		is, _ := e.After.(*object.Pod)
		if was != nil && is != nil && !was.Spec.Stop && strings.Contains(is.Spec.StopWhy, "preempted") {
			w.counts["pod preempted"]++
			w.require("only pods of higher priority preempt", isOutranked(before, was))
		}
	}
}

// isOutranked returns an error unless a pending pod may preempt a pod.
func isOutranked(v *state.Snapshot, victim *object.Pod) error {
	limitOf := func(p *object.Pod) *int {
		if ns, ok := state.Find[*object.Namespace](v, object.Ref{Kind: object.KindNamespace, Name: p.Namespace}); ok {
			return ns.Spec.MaxPriority
		}
		return nil
	}
	priority := func(p, rival *object.Pod) int {
		if limit := limitOf(p); limit != nil {
			return min(*limit, v.Template(p).Priority)
		}
		if p.Namespace != rival.Namespace {
			return 0
		}
		return v.Template(p).Priority
	}
	for p := range v.Pending() {
		if t := v.Template(p); t != nil && t.Preempt && priority(p, victim) > priority(victim, p) {
			return nil
		}
	}
	return fmt.Errorf("no pending pod may preempt %s", victim.Ref())
}

// waitsForBudget reports whether a move would take a workload below its budget.
func waitsForBudget(v *state.Snapshot, x *object.PersistentVolume) bool {
	var users []*object.Pod
	for _, name := range x.Spec.Move.With {
		users = slices.AppendSeq(users, v.PodsMounting(object.Ref{Kind: object.KindVolume, Namespace: x.Namespace, Name: name}))
	}
	return slices.ContainsFunc(users, func(p *object.Pod) bool {
		w, _ := state.Find[object.Workload](v, v.WorkloadOf(p))
		if object.BudgetOf(w) == nil {
			return false
		}
		left := 0
		for other := range v.PodsFor(w.Ref()) {
			if !slices.Contains(users, other) {
				left += serves(other)
			}
		}
		want, _ := w.Pods()
		return left < object.BudgetOf(w).Least(want)
	})
}
