package simulation

import (
	"flag"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

var parallelPercent = flag.Int("simulation.parallel", 35, "percentage of the scenarios and histories whose plans have --parallelism")

// drawParallelism has dice of its own, so that it changes no other choice of a seed.
func (w *world) drawParallelism(seed uint64) {
	if d := newDice(seed, -1, 1); d.percent(*parallelPercent) {
		w.parallelism = oneOf(d, 2, 2, 10)
		w.logf("all plans have --parallelism %d", w.parallelism)
	}
}

// stacksTakeTurns holds at all times: no more stacks of a release roll than its author has allowed, none beside a stack
// whose outputs it reads, and none while another one deletes.
func (w *world) stacksTakeTurns() error {
	rolling, deleting := map[uint64][]*object.Revision{}, map[uint64]string{}
	for _, ref := range sorted(w.history.unfinished) {
		r, _ := state.Find[*object.Revision](w.state(), ref)
		if !r.RollsInSequence() || r.Spec.Cause == object.CauseRestore || r.Status.Wave == 0 || !r.Status.Rolled.IsZero() {
			continue
		}
		if slices.ContainsFunc(r.Spec.Changes, func(c object.RevisionChange) bool {
			return c.Wave >= r.Status.Wave && c.Op != object.OpDelete && !c.Last
		}) {
			rolling[r.Created] = append(rolling[r.Created], r)
		} else if r.Spec.Cause != "destroy" {
			deleting[r.Created] = r.Name
		}
	}
	for release, all := range rolling {
		if len(all) > max(1, w.parallelism) {
			return fmt.Errorf("%d stacks roll at once, among them %s", len(all), all[0].Name)
		} else if deleting[release] != "" {
			return fmt.Errorf("%s deletes while %s rolls", deleting[release], all[0].Name)
		} else if len(all) > 1 {
			w.counts["moment with stacks side by side"]++
		}
		for _, r := range all {
			for _, u := range r.Spec.Uses {
				if slices.ContainsFunc(all, func(x *object.Revision) bool { return x != r && x.Spec.Stack == u.Stack }) {
					return fmt.Errorf("%s rolls beside the stack of the output %s, which it reads", r.Name, u)
				}
			}
		}
	}
	return nil
}
