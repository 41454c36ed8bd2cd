package query

import (
	"iter"
	"slices"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Restarts returns the workloads that a plan restarts without changing them, each once, ordered by
// workload.
func Restarts(v *state.Snapshot, p *object.Plan) []object.Restart {
	var out []object.Restart
	for i := range p.Changes {
		if after := p.Changes[i].After; !after.IsZero() {
			out = append(out, controller.Restarts(v, after.Object, p.Runs(&p.Changes[i]))...)
		}
	}
	if len(out) == 0 {
		return nil
	}
	changed := make(map[object.Ref]bool, len(p.Changes))
	for i := range p.Changes {
		if c := &p.Changes[i]; c.Moved() {
			changed[c.From], changed[c.Ref] = true, true
		} else if !c.OnlyOwns() { // no wave waits for a workload that is only released
			changed[c.Ref] = true
		}
	}
	slices.SortStableFunc(out, func(a, b object.Restart) int { return a.Workload.Compare(b.Workload) })
	var once []object.Restart
	for _, x := range out {
		n := len(once) - 1
		switch {
		case changed[x.Workload]:
		case n < 0 || once[n].Workload != x.Workload:
			once = append(once, x)
		case x.Cause.Kind == object.KindNode && once[n].Cause.Kind == object.KindNode: // each node has other pods
			once[n].Pods += x.Pods
		case x.Pods > once[n].Pods:
			once[n] = x
		}
	}
	return once
}

// UnplacedBefore yields the pods of any stack that already fit on no node and that
// the plan does not concern.
func UnplacedBefore(v *state.Snapshot, p *object.Plan) iter.Seq[*object.Pod] {
	changed := make(map[object.Ref]bool, len(p.Changes))
	for i := range p.Changes {
		c := &p.Changes[i]
		changed[c.Ref] = (!c.OnlyOwns() || c.Moved()) && !keepsItsPods(v, c)
	}
	return func(yield func(*object.Pod) bool) {
		for pod := range v.Pending() {
			if pod.Status.Reason == object.ReasonUnplaceable && !changed[v.WorkloadOf(pod)] && !yield(pod) {
				return
			}
		}
	}
}

// keepsItsPods reports whether a change leaves the version and the number of pods of a workload whose rollout is complete.
func keepsItsPods(v *state.Snapshot, c *object.PlannedChange) bool {
	now, exists := state.Find[object.Workload](v, c.Ref)
	after, stays := c.After.Object.(object.Workload)
	if !exists || !stays || !c.Ref.Kind.Rolls() || c.Replaces() || c.Reason == object.ReasonReads {
		return false
	}
	r, _ := now.Rollout()
	was, _ := now.Pods()
	want, _ := after.Pods()
	return r.Status.Phase == object.RolloutStable && want == was && !slices.ContainsFunc(c.Fields, func(f object.FieldDiff) bool { return f.Effect == "rolls" })
}
