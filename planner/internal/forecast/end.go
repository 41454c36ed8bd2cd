package forecast

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// underWay reports whether the plan is still being carried out, however long it has been waiting. It
// is not if it waits for a person or for a node that is lost.
func (r *simulation) underWay() bool {
	v := r.fork.Snapshot()
	_, busy := r.nodes.nextTime() // such as with a long run of a job
	if _, measuring := r.nextCheckTime(); measuring {
		busy = true
	}
	for _, ref := range r.revisions {
		rev, ok := state.Find[*object.Revision](v, ref)
		if ok && !rev.Status.Phase.Final() && (busy || !controller.WaitsForPersonOrNode(v, rev)) {
			return true
		}
	}
	return (len(r.revisions) == 0 || r.outcome == OutcomeHealthy && r.hasEnded()) && r.isRolling()
}

// awaitsPersonOrNode reports whether a workload's revision waits for a person or a node. If the workload is held back for
// other steps of the plan, the revisions that roll beside its own count, too.
func awaitsPersonOrNode(v *state.Snapshot, w object.Workload, own *object.Revision) bool {
	if !v.IsHeldBack(w) {
		return controller.WaitsForPersonOrNode(v, own)
	}
	for rev := range state.All[*object.Revision](v, object.KindRevision) {
		if rev.Created == own.Created && controller.WaitsForPersonOrNode(v, rev) {
			return true
		}
	}
	return false
}

// isRolling reports whether a workload in the scope has a rollout in progress, or a pod that is starting
// and may take the place of another, or one that is stopping and may be replaced.
func (r *simulation) isRolling() bool {
	v := r.fork.Snapshot()
	for _, x := range r.nodes.transitions {
		if p, ok := state.Find[*object.Pod](v, x.pod); ok && x.what != succeed && !p.IsRun() && r.log.scope.has(v, p) {
			return true
		}
	}
	for ref := range r.log.scope {
		if !ref.Kind.Rolls() {
			continue
		}
		o, _ := v.Get(ref)
		if set, ok := o.(*object.StatefulSet); ok && set.WaitsForNodes() {
			continue
		}
		if w, x, ok := query.Rollout(o); ok && x.Status.Phase == object.RolloutProgressing {
			// An operation promotes nothing outside its scope, for which this rollout may wait.
			if rev, ok := v.NewestRevision(o.Head().Stack); !ok || len(r.revisions) > 0 || rev.Status.Phase.Final() || !awaitsPersonOrNode(v, w, rev) {
				return true
			}
		}
	}
	return false
}

// hasEnded reports whether all revisions have ended, or one has failed, and sets the outcome.
func (r *simulation) hasEnded() bool {
	all := true
	for _, ref := range r.revisions {
		r.waits = false // an earlier pause may have ended
		switch rev, ok := state.Find[*object.Revision](r.fork.Snapshot(), ref); {
		case !ok:
			r.outcome, r.reason = OutcomeFailed, "the revision is gone"
			return true
		case rev.Status.Phase == object.RevisionHealthy:
			r.outcome, r.reason = OutcomeHealthy, ""
		case hasFailed(rev):
			r.outcome, r.reason = OutcomeFailed, describeFailure(r.causeOf(rev))
			r.waits = waitsForPods(rev)
			return true
		default:
			all = false
		}
	}
	return all
}

// rollsAfterEnd reports whether pods still start or stop although hasEnded is true. A pause holds up only the workload
// that lacks pods, and a released workload goes on with a rollout that a superseded revision had held back.
func (r *simulation) rollsAfterEnd() bool {
	if r.outcome != OutcomeHealthy {
		return r.waits && !r.failed && r.isRolling()
	}
	return r.isRolling() || r.awaitsKeptRoom() || len(r.log.resumed) > 0
}

// waitsForPods reports whether a revision is paused until a workload has more ready pods.
func waitsForPods(rev *object.Revision) bool {
	return rev.Status.Phase == object.RevisionPaused && rev.Status.Reason == object.ReasonPromise
}

// causeOf returns the revision whose failure has reverted rev, which may be rev itself. The first revision of a
// sequence repeats the failed object of a later one.
func (r *simulation) causeOf(rev *object.Revision) *object.Revision {
	for _, ref := range slices.Backward(r.revisions) {
		if x, ok := state.Find[*object.Revision](r.fork.Snapshot(), ref); ok && hasFailed(x) && x.Status.Object == rev.Status.Object {
			return x
		}
	}
	return rev
}

// hasFailed reports whether a revision can no longer become healthy without a person.
func hasFailed(rev *object.Revision) bool {
	return rev.Status.Phase != object.RevisionRunning && rev.Status.Phase != object.RevisionHealthy && !isInconclusive(rev)
}

func describeFailure(rev *object.Revision) string {
	reason := cmp.Or(rev.Status.Message, rev.Status.Reason)
	if rev.Status.Object.IsZero() {
		return reason
	}
	return rev.Status.Object.Address() + ": " + reason
}

// outcomeAtRest returns the outcome when nothing more would happen although a revision has not ended.
// The simulation lets every check pass that can be measured, so one that is still inconclusive cannot
// run, and the revision stays paused.
func (r *simulation) outcomeAtRest() (outcome, reason string) {
	for _, ref := range r.revisions {
		if rev, ok := state.Find[*object.Revision](r.fork.Snapshot(), ref); ok && isInconclusive(rev) {
			return OutcomeFailed, describeFailure(rev)
		}
	}
	return OutcomeUnfinished, "the rollout would stall; " + r.describeWaiting()
}

// describeWaiting returns what the revision still waits for.
func (r *simulation) describeWaiting() string {
	var rev *object.Revision
	for _, ref := range r.revisions {
		x, _ := state.Find[*object.Revision](r.fork.Snapshot(), ref) // hasEnded has found it
		if rev == nil || rev.Status.Phase == object.RevisionHealthy || !rev.Status.Rolled.IsZero() {
			rev = x
		}
	}
	s := fmt.Sprintf("wave %d of %d is not healthy", rev.Status.Wave, rev.Spec.Waves)
	if len(r.revisions) > 1 {
		s = rev.Spec.Stack + ": " + s
	}
	var open []string
	for _, c := range rev.Spec.Changes {
		o, _ := r.fork.Snapshot().Get(c.Ref)
		if _, x, ok := query.Rollout(o); ok && c.Wave == rev.Status.Wave && x.Status.Phase != object.RolloutStable {
			open = append(open, fmt.Sprintf(", %s is %s", c.Ref.Address(), x.Status.Phase))
		}
	}
	slices.Sort(open)
	s += strings.Join(open, "")
	if rev.Status.Message != "" {
		s += ": " + rev.Status.Message
	}
	return s
}
