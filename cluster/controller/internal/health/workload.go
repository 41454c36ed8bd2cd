package health

import (
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// ReasonDeadline is the reason of a rollout that has made no progress for too long.
const ReasonDeadline = "progress_deadline"

// OnPause is the value of on_failure that keeps a failed rollout as it is, for a person to look at.
const OnPause = "pause"

// PodDeadline is how long pods may take to become ready if their workload has no deadline of its
// own.
const PodDeadline = 2 * time.Minute

// ProgressDeadline returns how long an object may make no progress. o may be nil.
func ProgressDeadline(o object.Object) time.Duration {
	if w, ok := o.(object.Workload); ok {
		if r, rolls := w.Rollout(); rolls && r.Update.ProgressDeadline > 0 {
			return r.Update.ProgressDeadline.D()
		}
	}
	return PodDeadline
}

// FirstAvailableAt returns when the first pod of a workload will have run for its template's
// minimum time. It returns zero if one already has, none is ready, or the template has no minimum.
func FirstAvailableAt(w *reconcile.Work, set object.Workload) time.Time {
	least := set.Template().MinReadyTime()
	if least == 0 {
		return time.Time{}
	}
	pods := w.State.PodSet(set.Ref())
	if AnyAvailable(w, pods, least, nil) {
		return time.Time{}
	}
	_, first := CountAvailable(w, pods, least)
	return first
}

func availableFrom(w *reconcile.Work, least object.Duration) state.AvailableFrom {
	return func(p *object.Pod) time.Time {
		_, from := Available(w, p, least)
		return from
	}
}

// AnyAvailable reports whether a pod of a set is Available. match selects the pods as for state.PodSet.Like.
func AnyAvailable(w *reconcile.Work, pods state.PodSet, least object.Duration, match func(*object.Pod) bool) bool {
	return pods.AnyAvailable(w.Now, availableFrom(w, least), match)
}

// CountAvailable returns how many pods of a set are Available, and when the next one will be.
func CountAvailable(w *reconcile.Work, pods state.PodSet, least object.Duration) (n int, next time.Time) {
	if least == 0 {
		return pods.Count(state.PodReady), time.Time{}
	}
	return pods.Available(w.Now, availableFrom(w, least))
}

// AllAvailable reports whether all pods of a steady run are certainly Available.
func AllAvailable(w *reconcile.Work, run state.PodRun, least object.Duration) bool {
	ok, _ := Available(w, run.NewestReady, least)
	// A time in the future may be due to a clock that was set back, and then says nothing about earlier ones.
	return ok && (least == 0 || !run.NewestReady.Status.ReadySince.After(w.Now))
}

// LastFailure splits PodCounts.LastFailure into reason and message.
func LastFailure(have object.PodCounts) reconcile.Failure {
	reason, message, _ := strings.Cut(have.LastFailure, ": ")
	return reconcile.Failure{Reason: reason, Message: message}
}
