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

// followDisruptions checks each voluntary stop of an entry, with the pods that were ready at that moment.
func (w *world) followDisruptions(before *state.Snapshot, events []state.Event) {
	changed := map[object.Ref]int{} // ready pods by workload
	for _, e := range events {
		was, _ := e.Before.(*object.Pod)
		is, _ := e.After.(*object.Pod)
		if was == nil {
			continue
		}
		ref := before.WorkloadOf(was)
		changed[ref] += serves(is) - serves(was)
		if is == nil || was.Spec.Stop || !is.Spec.Stop || !isVoluntary(is) {
			continue
		}
		if strings.Contains(is.Spec.StopWhy, "preempted") {
			w.counts["pod preempted"]++
			w.require("only pods of higher priority preempt", isOutranked(before, was))
		}
		workload, _ := state.Find[object.Workload](before, ref)
		if object.BudgetOf(workload) == nil || serves(was) == 0 {
			continue
		}
		w.counts["budget used"]++
		ready := changed[ref]
		for p := range before.PodsFor(ref) {
			ready += serves(p)
		}
		// The same entry may also change the budget or the number of pods.
		least := func(o object.Object) int {
			if object.BudgetOf(o) == nil {
				return 0
			}
			want, _ := o.(object.Workload).Pods()
			return object.BudgetOf(o).Least(want)
		}
		if now, _ := w.state().Get(ref); ready < min(least(workload), least(now)) {
			w.require("disruption budgets hold", fmt.Errorf("%s has %d ready pods after the stop of %s: %s", ref, ready, is.Name, is.Spec.StopWhy))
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
