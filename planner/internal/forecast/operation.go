package forecast

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// changesetOf returns the write that makes some changes at once, without a revision.
func changesetOf(v *state.Snapshot, changes []object.PlannedChange) (c object.Changeset) {
	for _, x := range changes {
		was, there := v.Get(x.Ref)
		switch {
		case x.After.IsZero() && there:
			c.Delete(was)
		case x.After.IsZero():
		case there:
			c.Update(was, x.After.Object)
		default:
			c.Create(x.After.Object)
		}
	}
	return c
}

// simulateChanges writes the changes of an operation to the fork and runs the control plane until nothing more would
// happen. A node that is lost is marked before pods are scheduled, since it reports nothing any more.
func (r *simulation) simulateChanges(c object.Changeset, err error, o *object.Operation) {
	before := r.fork.Snapshot()
	if err == nil && !c.Empty() {
		err = r.apply(stamped(c, "person", r.now)) // a revert keeps what people have changed
	}
	if err != nil {
		r.outcome, r.reason = OutcomeFailed, err.Error()
		return
	}
	r.nodes.addPods(r.fork.Snapshot())
	if r.advance() {
		r.summarizeOperation(before, o)
		r.complete = r.outcome == OutcomeUnfinished
	}
}

// summarizeOperation sets the outcome by the readiness of the workloads, and lists the pods that a
// drain leaves on its nodes.
func (r *simulation) summarizeOperation(before *state.Snapshot, o *object.Operation) {
	r.outcome = OutcomeHealthy
	var short []string
	for ref, w := range r.log.workloads {
		if w.watched && !w.gone && w.ready < w.want {
			short = append(short, fmt.Sprintf("%s ends with %d of %d ready", ref.Address(), w.ready, w.want))
		}
	}
	if len(short) > 0 {
		slices.Sort(short)
		r.outcome, r.reason = OutcomeUnfinished, strings.Join(short, ", ")
	}
	for _, ref := range o.On {
		was, _ := before.Get(ref)
		if _, x, ok := query.Rollout(was); ok && x.Status.Failed() && o.Name == object.OperationScale {
			continue // only its new pods count
		}
		w, _ := r.fork.Snapshot().Get(ref)
		if _, x, ok := query.Rollout(w); ok && x.Status.Failed() && r.outcome == OutcomeHealthy {
			r.outcome, r.reason = OutcomeFailed, ref.Address()+": "+x.Status.Message
		}
		if set, ok := w.(*object.StatefulSet); ok && o.Name == object.OperationRestart && set.Status.Rollout.Reason == object.ReasonPromise {
			r.outcome, r.reason = OutcomeFailed, ref.Address()+": "+set.Status.Rollout.Message
			r.waits = true
		}
	}
	if o.Name != object.OperationDrain {
		return
	}
	for _, n := range o.On {
		for p := range r.fork.Snapshot().PodsOn(n.Name) {
			if !p.Terminal() && !p.Spec.Stop && !p.Owner.Kind.PerNode() {
				at := object.Placement{Pod: p.Ref(), Node: n.Name}
				if p.Tied() {
					at.Workload = p.Owner // which cannot start it elsewhere without its data
				}
				r.log.stays = append(r.log.stays, at)
			}
		}
	}
	slices.SortFunc(r.log.stays, func(x, y object.Placement) int { return x.Pod.Compare(y.Pod) })
}
