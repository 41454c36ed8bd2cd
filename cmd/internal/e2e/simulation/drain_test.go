package simulation

import (
	"errors"
	"fmt"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// applyAcceptingOutages applies a plan, and follows the advice to add --allow-outage.
func (w *world) applyAcceptingOutages(p *proposal) ([]object.Ref, error) {
	revisions, err := w.masters.apply(&p.apply)
	if e := new(object.Error); errors.As(err, &e) && strings.Contains(e.Hint, "--allow-outage") {
		w.counts["outage accepted"]++
		w.logf("%s: %s; again with --allow-outage", p.title, e.Message)
		p.apply.AllowOutage = true
		revisions, err = w.masters.apply(&p.apply)
		w.require("the advice of a refused drain works", err)
	}
	return revisions, err
}

// checkDrain checks an undisturbed drain that the masters have accepted without --allow-outage.
func (w *world) checkDrain(p *proposal) {
	if o, x := p.plan.Operation, w.watch; o != nil && o.Name == object.OperationDrain && !p.apply.AllowOutage && x.brokenPods == 0 && !x.disturbed {
		w.counts["safe drain"]++
		w.require("drained nodes can be shut down", drainLeavesEnoughPods(x.before, w.state()))
	}
}

// drainLeavesEnoughPods holds if every workload has a ready pod and its budget on the nodes that are not drained, or no
// fewer pods there than before.
func drainLeavesEnoughPods(before, after *state.Snapshot) error {
	undrained := func(v *state.Snapshot) map[object.Ref]int {
		ready := map[object.Ref]int{}
		for n := range state.All[*object.Node](v, object.KindNode) {
			for p := range v.PodsOn(n.Name) {
				if !n.Spec.Drain && !p.Owner.Kind.PerNode() {
					ready[v.WorkloadOf(p)] += serves(p)
				}
			}
		}
		return ready
	}
	had, has := undrained(before), undrained(after)
	for _, ref := range sorted(had) {
		w, ok := state.Find[object.Workload](after, ref)
		if !ok {
			continue
		}
		want, _ := w.Pods()
		least := min(1, want)
		if b := object.BudgetOf(w); b != nil && want > 0 {
			least = max(1, b.Least(want))
		}
		if has[ref] < min(least, had[ref]) {
			return fmt.Errorf("%s had %d ready pods, needs %d, and is left with %d", ref, had[ref], least, has[ref])
		}
	}
	return nil
}
