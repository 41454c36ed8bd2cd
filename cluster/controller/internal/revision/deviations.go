package revision

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/controller/internal/traffic"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// noteLowestReadiness records the lowest readiness of workloads for which the plan has a minimum
// availability. Before and after their own rollouts, only a readiness below that minimum counts.
// The scheduler records what preemptions take.
func (a *reconciler) noteLowestReadiness() {
	for _, p := range a.rev.Spec.Promise {
		seen := object.Availability{Workload: p.Workload}
		x, ok := a.get(p.Workload).(object.Workload)
		if !ok {
			continue
		}
		want, have := x.Pods()
		if have.Observed != x.Head().Version {
			continue
		}
		at := a.Now
		if r, ok := x.Rollout(); ok {
			rolled, short := !r.Status.LowestAt.Before(a.rev.Spec.Time), have.Ready < p.Least(want)
			if rolled && (!short || r.Status.Lowest <= have.Ready) {
				have.Ready, at = r.Status.Lowest, r.Status.LowestAt
			} else if !short {
				continue
			}
		}
		seen.Ready, seen.Want, seen.At = have.Ready, want, object.Duration(at.Sub(a.rev.Spec.Time))
		if !p.Service.IsZero() {
			seen.Unserved = max(0, seen.Ready-traffic.Receiving(a.State, p.Workload, p.Service))
		}
		a.status.NoteReadiness(seen)
	}
}

// get returns an object of the current state, nil if it does not exist.
func (a *reconciler) get(r object.Ref) object.Object {
	o, _ := a.State.Get(r)
	return o
}

// deviations compares the nodes of the pods with the planned ones. kept is the number of pods that
// run where planned.
func (a *reconciler) deviations() (kept int, out []object.Deviation) {
	lasting := maps.Clone(a.rev.Spec.Placements)
	for _, name := range a.rev.Spec.Unchecked {
		delete(lasting, name)
	}
	matched := a.State.Planned(a.rev.Spec.Placements, a.rev.Created)
	for _, name := range slices.Sorted(maps.Keys(lasting)) {
		planned := lasting[name]
		r, _ := object.ParseRef(string(object.KindPod) + "/" + name)
		switch p := matched.Pod(name); {
		case p == nil && (a.mayBeAbsent(r) || a.isLeftToAnotherStack(r)):
		case p == nil:
			out = append(out, object.Deviation{Pod: name, Planned: planned, Why: "it is not there any more"})
		case p.Spec.Node == planned:
			kept++
		case p.Spec.Node == "", p.Created < a.rev.Created && (p.Spec.Stop || a.State.Leaving(p)): // the revision does not wait for it, or for its successor
		default:
			out = append(out, object.Deviation{Pod: name, Planned: planned, Actual: p.Spec.Node, Why: cmp.Or(p.Spec.Elsewhere, a.whyMoved(r, planned))})
		}
	}
	return kept, out
}

// whyMoved explains a deviation for which the scheduler has recorded no reason. A start order that disagrees with the
// plan is from the forecast with which the masters accepted it.
func (a *reconciler) whyMoved(pod object.Ref, planned string) string {
	for _, x := range sequenceOf(a.State, a.rev)[0].Spec.Order {
		if x.Pod == pod && x.Node != "" && x.Node != planned {
			return planned + " could no longer take it when the plan was applied"
		}
	}
	return "it was placed while the plan was not being followed"
}

// mayBeAbsent reports whether the absence of a planned pod is no deviation. Its workload is either still rolling out or
// growing with its load, so the revision has not waited for it, or autoscaling has given it fewer pods than the plan
// assumed, or has resized it during the revision.
func (a *reconciler) mayBeAbsent(pod object.Ref) bool {
	set := state.PlannedSet(pod).Name
	for _, kind := range []object.Kind{object.KindReplicaSet, object.KindStatefulSet} {
		owner := a.get(object.Ref{Kind: kind, Namespace: pod.Namespace, Name: set})
		if owner == nil {
			continue
		}
		if w, ok := a.get(a.State.WorkloadOf(owner)).(object.Workload); ok && w.Ref().Kind.Rolls() {
			r, _ := w.Rollout()
			want, have := w.Pods()
			last := r.Status.Scale
			return r.Status.Phase == object.RolloutProgressing ||
				r.Autoscale != nil && last != nil && (have.Ready < want || last.Replicas < *r.Replicas || last.At.After(a.rev.Spec.Time))
		}
	}
	return false
}

// isLeftToAnotherStack reports whether a planned pod is of a workload that the running revision of another
// stack changes or may restart. The forecast has its pods if this revision lets that one go on, but nothing here waits for them.
func (a *reconciler) isLeftToAnotherStack(pod object.Ref) bool {
	starts := func(c object.RevisionChange) bool {
		return c.Ref.Kind.HasPods() && c.Ref.Namespace == pod.Namespace && strings.HasPrefix(pod.Name, c.Ref.Name+"-")
	}
	return slices.ContainsFunc(openRevisions(a.State), func(key object.Ref) bool {
		other := revisionNamed(a.State, key.Name)
		sameRestore := other.Spec.Cause == object.CauseRestore && other.Created == a.rev.Created
		return other != a.rev && other.Status.Phase == object.RevisionRunning && (sameRestore || slices.ContainsFunc(other.Spec.Changes, starts))
	})
}
