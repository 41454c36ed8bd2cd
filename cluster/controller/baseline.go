package controller

import (
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/controller/internal/revision"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A rollout is evaluated against the state that its change found. It does not wait for pods that were broken before,
// or for pods without room, as long as the workload ends with as many ready pods as it had.

// takeBaseline records that state when a workload is changed, before its status describes the new rollout.
func takeBaseline(v *state.Snapshot, w object.Workload, st *object.RolloutStatus, version string) {
	spec, _ := w.Rollout()
	want, _ := w.Pods()
	last, sized, sameVersion := st.Baseline, spec.Status.Sized, st.Set == version
	if st.Observed == w.Head().Version && sameVersion {
		return // the same change goes on
	}
	b := object.Baseline{Index: v.Index(), Ready: min(st.Ready, sized), Bound: min(v.BoundPods(w.Ref()), sized), Concessions: revision.ConcessionsFor(v, w)}
	unfinished := st.Phase != object.RolloutStable && !st.Failed()
	switch b.Floor, b.Revert = max(b.Ready, 1), v.Reverting(w.Head().Stack, w.Ref()) != nil; {
	case last == nil && st.Proven == "" && !st.Failed() && (!b.Revert || isBeingCreated(v, w)):
		return
	case last == nil:
	case b.Revert: // it may go as low as the change did
		b.Index, b.Ready, b.Bound, b.Floor = last.Index, last.Ready, last.Bound, min(b.Floor, st.Lowest)
	case unfinished && sameVersion: // such as a promotion
		more := b.Concessions
		b = *last
		b.Concessions.StopFirst, b.Concessions.SkipSteps = more.StopFirst || b.Concessions.StopFirst, more.SkipSteps || b.Concessions.SkipSteps
		b.Revert, b.MadeRoom = false, b.MadeRoom && sized == want
	}
	if b.Concessions.StopFirst {
		b.Floor = 0
	}
	b.HostPortNodes = hostPortNodes(v, w, st)
	st.Baseline = &b
}

// resetLowestIfStable is for a workload whose phase is about to change. A revert may go as low as Lowest, so that number
// must not remain from an earlier rollout, such as the first one, which began without any pod.
func resetLowestIfStable(st *object.RolloutStatus, now time.Time) {
	if st.Phase == object.RolloutStable {
		st.Lowest = st.Ready
		st.LowestAt = now
	}
}

// isBeingCreated reports whether an unfinished apply has created a workload. The revert of another stack may restart
// it, but does not excuse its first version.
func isBeingCreated(v *state.Snapshot, w object.Workload) bool {
	rev, ok := v.NewestRevision(w.Head().Stack)
	return ok && rev.Spec.Cause != object.CauseRevert && !rev.Status.Phase.Final() && w.Head().Created >= rev.Created
}

// forgetFreedRoom is for a failed rollout that goes on by itself. The room that has become free is not its own, and may
// be that of another rollout.
func forgetFreedRoom(v *state.Snapshot, workload object.Ref, st *object.RolloutStatus) {
	if st.Baseline != nil && st.Reason == object.ReasonUnplaceable {
		b := *st.Baseline
		b.Bound, st.Baseline = min(b.Bound, v.BoundPods(workload)), &b
	}
}

// raiseBaseline is for a rollout that is about to replace a ready member. It may not give up the members that have become
// ready since its change, such as those of a node that has returned.
func raiseBaseline(st *object.RolloutStatus) {
	if b := baselineOf(st); b != nil && !b.Revert && b.Ready < st.Ready {
		raised := *b
		raised.Ready, st.Baseline = st.Ready, &raised
	}
}

// baselineOf returns the baseline of a rollout that has not succeeded yet, or nil.
func baselineOf(st *object.RolloutStatus) *object.Baseline {
	if st.Phase == object.RolloutStable {
		return nil
	}
	return st.Baseline
}

// concessionsOf returns the concessions of a rollout that has not succeeded yet.
func concessionsOf(st *object.RolloutStatus) object.Concessions {
	if b := baselineOf(st); b != nil {
		return b.Concessions
	}
	return object.Concessions{}
}

// shortfall counts the pods of the wanted version that are not ready, and that a rollout may go on without.
type shortfall struct {
	roomless  int // they fit on no node, or exceed the quota
	inherited int // they are of the proven version, and older than the change
	restored  int // a revert has put them back, and they do not work
}

func (s shortfall) total() int { return s.roomless + s.inherited + s.restored }

// add counts a pod that is not ready, and reports whether it is one of these.
func (s *shortfall) add(w *reconcile.Work, st *object.RolloutStatus, p *object.Pod) bool {
	b := baselineOf(st)
	if b == nil || !health.Live(p) {
		return false
	}
	_, failing := health.PodFailure(w, p)
	switch older := p.Created <= b.Index && p.Spec.Node != "" && (failing || p.Version <= b.Index); { // not one that has just got its node
	case p.Status.Reason == object.ReasonUnplaceable:
		s.roomless++
	case p.CreatedAt.Before(st.Retried) && (failing || !b.Revert):
		return false
	case b.Revert && (failing || older):
		s.restored++
	case older && st.Set == st.Proven:
		s.inherited++
	default:
		return false
	}
	return true
}

// isAcceptable reports whether a workload that wants some pods, and lacks only these, is no worse than before. At
// least one pod has to prove a new version.
func (s shortfall) isAcceptable(st *object.RolloutStatus, want int) bool {
	needed := st.Baseline.Ready
	if st.Baseline.Concessions.StopFirst {
		needed = min(needed, 1) // the plan has shown how many fit
	}
	if st.Set != st.Proven && !st.Baseline.Revert {
		needed = max(needed, 1)
	}
	return want-s.roomless-s.restored >= min(needed, want)
}
