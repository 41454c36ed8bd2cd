package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/revision"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rollout"
	"github.com/berthdev/berth/cluster/state"
)

// roomPatience is how long pods lack room, with no old pod stopping, until their rollout acts on that. The scheduler
// needs a moment to use the room of a pod that has ended.
const roomPatience = 3 * time.Second

// RoomPatience returns how long a pod of a workload can have been unplaceable without an effect on its rollout so far.
func RoomPatience(v *state.Snapshot, workload object.Ref) time.Duration {
	d, ok := state.Find[*object.Deployment](v, workload)
	if ok && d.Status.Baseline != nil && (d.Status.Baseline.MadeRoom || d.Status.Phase == object.RolloutStable || d.Status.Canary != nil) {
		return roomPatience
	}
	return health.PlacePatience
}

// countShortfall finds the pods of the wanted version that the rollout may go on without.
func (r *deploymentReconciler) countShortfall() (s shortfall) {
	x, b := r.wanted, baselineOf(&r.status)
	if x == nil || b == nil {
		return s
	}
	suspects := state.PodFailing
	if x.set.Created <= b.Index {
		suspects = state.PodUnready
	}
	for p := range x.pods.With(suspects) {
		s.add(r.Work, &r.status, p)
	}
	if r.status.Alone > 0 && r.hasOldPods() { // an old pod has to give up its directory
		for p := range x.pods.With(state.PodUnbound) {
			if p.Status.Wait == object.WaitEnding {
				s.roomless++
			}
		}
	}
	if missing := x.counts.Size - x.counts.Pods; missing > 0 {
		if room, f := r.QuotaRoom(r.d.Namespace, x.set.Kind, &x.set.Spec.Pod, missing); f != nil && !f.Temporary {
			s.roomless += missing - room
		}
	}
	s.roomless = max(0, min(s.roomless, x.counts.Size-x.ready-s.inherited-s.restored)) // not the replacements of a drain
	return s
}

// nextStep returns the next step of the rollout. Where a shortfall holds it up, old pods make room, or the rollout
// ends without the missing pods. If neither is possible, versionFailure reports them.
func (r *deploymentReconciler) nextStep(in rollout.Input) rollout.Step {
	st, s, step := &r.status, r.countShortfall(), rollout.Next(in)
	moving := step.Changed || slices.ContainsFunc(r.versions, func(x *version) bool {
		return x.counts.Stopping > 0 || x.counts.Pods > x.counts.Size
	})
	if s.total() == 0 || in.Paused || !(shortfall{restored: s.restored}).isAcceptable(st, in.Want) {
		return step
	}
	if r.excuses = !st.Failed(); moving {
		return step
	}
	if r.lacksRoom = s.roomless > 0; r.lacksRoom {
		if st.HeldSince = cmp.Or(st.HeldSince, r.Now); r.WaitsUntil(r.DeadlineAfter(st.HeldSince, roomPatience)) {
			return step
		}
	}
	switch in.Excused = s.total(); {
	case !r.hasOldPods() && in.New.Size == in.Want, in.Keep && !(in.Back && r.lacksRoom):
		if r.excuses = s.isAcceptable(st, in.Want); r.excuses {
			return rollout.Next(in)
		}
	case in.Canary && in.New.Available >= in.Target: // it has the pods of its step
	case !st.Failed():
		starting := in.New.Available+in.Excused < in.New.Size
		r.makesRoom = r.makeRoom(in, &step, !starting && (r.lacksRoom || in.New.Available > 0))
		r.excuses = r.makesRoom || starting
	}
	return step
}

// makeRoom takes old pods out of a step, and reports whether it did: those that serve nothing or else, if mayStop, one
// ready pod above the floor.
func (r *deploymentReconciler) makeRoom(in rollout.Input, step *rollout.Step, mayStop bool) bool {
	old := slices.DeleteFunc(slices.Clone(r.versions), func(x *version) bool { return x == r.wanted })
	last := -1
	for i, x := range old {
		needed := x.ready
		if x == r.provenVersion() && r.isSwitchGated() { // without its last pod, the new version would get the connections
			needed = max(needed, 1)
		}
		if in.Keep && step.Old[i] > 0 { // a blue-green update has taken their connections
			step.Old[i], step.Changed = step.Old[i]-1, true
		} else if needed < step.Old[i] {
			step.Old[i], step.Changed = needed, true
		} else if step.Old[i] > 0 && (in.Zone == nil || in.Zone.Old[i].Size > 0) {
			last = i
		}
	}
	// Steps end with the last pod of the proven version.
	skipsSteps := !r.mayMixVersions() || in.Canary && r.d.Spec.Update.Strategy != "blue_green" && r.status.Ready-r.wanted.ready == 1
	mayStopReady := mayStop && last >= 0 && !skipsSteps
	if step.Changed && r.zoneTurn != nil {
		r.zoneTurn.scaling = true // these pods may be in any zone
	} else if !step.Changed && mayStopReady && r.status.Available > r.floor(in.Want) {
		step.Old[last], step.Changed = step.Old[last]-1, true
	}
	return step.Changed
}

// floor returns how many pods must stay available when old ones make room. A revert without capacity may go one below
// its baseline, if the plan has announced that and the disruption budget allows it.
func (r *deploymentReconciler) floor(want int) int {
	floor := min(r.status.Baseline.Floor, want)
	announced, ok := revision.RevertFloor(r.State, r.d)
	if !ok || !r.lacksRoom {
		return floor
	}
	lowered := max(announced, floor-1)
	if budget := r.d.Spec.Budget; budget != nil {
		lowered = max(lowered, budget.Least(want))
	}
	return min(floor, lowered)
}

// mayMixVersions reports whether new pods may take the connections of old ones that make room for them.
func (r *deploymentReconciler) mayMixVersions() bool {
	b := r.status.Baseline
	return r.d.Spec.Update.Strategy != "blue_green" || b.Concessions.StopFirst && !r.isSwitchGated() || b.Revert || r.provenVersion() == nil
}

// isSwitchGated reports whether a blue-green update depends on a promotion or on checks.
func (r *deploymentReconciler) isSwitchGated() bool {
	b, sw := r.status.Baseline, r.d.Spec.Update.Switch()
	return r.d.Spec.Update.Strategy == "blue_green" && !b.Concessions.SkipSteps && !b.Revert && (sw.Manual || len(sw.Checks)+len(sw.ChecksAfter) > 0)
}

// noteRoomMade records that the step which is being taken makes room.
func (r *deploymentReconciler) noteRoomMade() {
	if r.makesRoom {
		b := *r.status.Baseline
		b.MadeRoom = true
		r.status.Baseline, r.status.HeldSince = &b, time.Time{}
	}
}
