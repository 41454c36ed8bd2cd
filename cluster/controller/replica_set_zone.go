package controller

import (
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// stopMisplacedPods stops pods without a node whose placement is out of date. The set creates
// others in their place.
func stopMisplacedPods(w *reconcile.Work, rs *object.ReplicaSet, n *podCensus) {
	into := rs.Spec.Into
	suspects := state.PodUnbound
	if into == nil {
		suspects = state.PodConfined
	}
	for _, p := range n.pods.ByName(suspects) {
		if limit := p.Spec.Within; into != nil && (limit.Equal(into.Here()) || limit.Equal(into.Wide())) {
			continue
		}
		w.SetReason("%s creates pods in another zone now", rs.Name)
		w.StopPod(p, "created in another zone instead", spare.Repair)
		n.staying--
		n.drop(p)
	}
}

// missingInZone returns how many pods the set lacks in the zone that is being updated.
func missingInZone(w *reconcile.Work, rs *object.ReplicaSet, n *podCensus) int {
	into := rs.Spec.Into
	if into == nil {
		return 0
	}
	here := into.Here()
	there := 0
	for _, p := range slices.Concat(n.stayingPods(), n.backingOff) {
		if p.Spec.Node == "" && p.Spec.Within.Equal(here) || runsWithin(w, p, here) {
			there++
		}
	}
	return into.Pods - there
}

// nextPodPlacement returns the placement of the next pod that a set creates. here is the number of
// pods still to be created in the zone; it counts down.
func nextPodPlacement(rs *object.ReplicaSet, here *int) *object.Within {
	if rs.Spec.Into == nil {
		return nil
	}
	if *here--; *here >= 0 {
		return rs.Spec.Into.Here()
	}
	return rs.Spec.Into.Wide()
}

// runsWithin reports whether a pod is on a node that its placement allows.
func runsWithin(w *reconcile.Work, p *object.Pod, limit *object.Within) bool {
	node, ok := state.Find[*object.Node](w.State, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
	return ok && limit.Admits(node)
}

// podsToRemove returns the surplus pods that a set removes first. During an update by zones these
// are only pods in the current zone, or without a node.
func podsToRemove(w *reconcile.Work, rs *object.ReplicaSet, n *podCensus, extra int, minReady object.Duration) []*object.Pod {
	var zone *object.Within
	if o := rs.Spec.OutOf; o != nil {
		zone = &object.Within{By: o.By, In: []string{o.In}}
	}
	candidates := extra
	returning, needsRoom := largerReturningPod(w.State, rs)
	if needsRoom {
		candidates += revertCandidates
	}
	var pods []*object.Pod
	for p := range n.pods.LeastWanted() {
		if n.dropped[p] || zone != nil && p.Spec.Node != "" && !runsWithin(w, p, zone) {
			continue
		}
		if pods = append(pods, p); len(pods) == candidates {
			break
		}
	}
	if needsRoom {
		preferPodsThatMakeRoom(w, pods, returning, minReady)
	}
	return pods[:min(extra, len(pods))]
}
