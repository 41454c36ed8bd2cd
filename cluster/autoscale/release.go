package autoscale

import (
	"slices"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// openRevision returns the revision of a workload's stack that has not ended, or nil.
func openRevision(v *state.Snapshot, w object.Workload) *object.Revision {
	if rev, ok := v.NewestRevision(w.Head().Stack); ok && !rev.Status.Phase.Final() {
		return rev
	}
	return nil
}

// isBeingReleased reports whether an unfinished revision has replaced the pods of a workload, or has yet to change it.
func isBeingReleased(v *state.Snapshot, w object.Workload) bool {
	r, _ := w.Rollout()
	rev := openRevision(v, w)
	return rev != nil && (controller.WaitsForWave(v, w) || r.Status.Previous != "" && !r.Status.Since.Before(rev.Spec.Time))
}

// fewestDuringRelease returns how many pods a workload needs so that its update leaves one of them ready, if the plan
// that changes or restarts it has shown that. Otherwise it returns 0.
func fewestDuringRelease(v *state.Snapshot, w object.Workload) (fewest int) {
	for s := range v.List(object.KindStack) { // another stack may be about to take the workload over, or to restart it
		rev, ok := v.NewestRevision(s.Head().Name)
		if !ok || rev.Status.Phase.Final() {
			continue
		}
		if p, ok := rev.Spec.Promised(w.Ref()); ok && p.Ready > 0 && p.Ready < p.Want {
			fewest = max(fewest, p.Want-p.Ready+1)
		}
	}
	return fewest
}

// withoutContendedNodes returns a workload that cannot use the nodes on which the pods of running plans take turns.
// Room that becomes free there is meant for the next of those pods, or for their revert.
func withoutContendedNodes(v *state.Snapshot, w object.Workload) object.Workload {
	var nodes []string
	for s := range v.List(object.KindStack) {
		for _, rev := range v.RevisionsSinceHealthy(s.Head().Name) {
			if rev.Status.Phase.Final() || controller.WaitsForPersonOrNode(v, rev) {
				continue
			}
			for _, x := range rev.Spec.Order {
				if x.Queues {
					nodes = append(nodes, x.Node)
				}
			}
		}
	}
	if len(nodes) == 0 {
		return w
	}
	slices.Sort(nodes)
	t := *w.Template()
	t.Constraints = append(slices.Clip(t.Constraints), object.Constraint{Attribute: "node", Operator: "not_in", Values: slices.Compact(nodes)})
	w = w.Clone().(object.Workload)
	w.SetTemplate(t)
	return w
}
