package agent

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// A pod with stop_when_cut_off is stopped when the masters have not answered for that time; a
// little later they replace it on another node. The time counts from the last report that the
// masters have committed. Answers of a master without a quorum do not count, since the other
// masters may have replaced the pod.

const (
	cutOffPeriod = time.Second
	// firstContact is how long a new agent waits for an answer before it stops such pods.
	firstContact = 10 * time.Second
	// contactKept is how old the time of the last answer in the checkpoint may be.
	contactKept = 30 * time.Second
)

var errCutOff = errors.New("the masters have not answered for too long") // stop the containers, then report it

// silentFor returns the time since a moment, by the monotonic or the wall clock, whichever shows
// more: the monotonic clock does not count while the machine is suspended.
func silentFor(since time.Time) time.Duration {
	return max(time.Since(since), time.Now().Round(0).Sub(since.Round(0)))
}

// watchCutOff stops pods whose stop_when_cut_off has passed without an answer of the masters. It sleeps while the
// node has no such pods.
func (a *Agent) watchCutOff(ctx context.Context) {
	kept := time.Now()
	if !sleep(ctx, firstContact) {
		return
	}
	for {
		a.mu.Lock()
		workers := slices.Collect(maps.Values(a.workers))
		a.mu.Unlock()
		silent, some := silentFor(a.reports.lastAnswer()), false
		for _, w := range workers {
			t := w.pod.Spec.Pod
			if t == nil || t.StopWhenCutOff == 0 {
				continue
			}
			some = true
			if limit := t.StopWhenCutOff; silent >= limit.D() && !w.isCutOff() && !w.ended() {
				w.log.Warn("stopped: the masters have not answered for too long", "limit", limit)
				w.cutOff("its node could not reach the masters for " + limit.String())
			}
		}
		if some && silent < contactKept && time.Since(kept) >= contactKept {
			kept = time.Now()
			a.requestSave() // the next agent continues from this time
		}
		if !some {
			select {
			case <-a.cutOffPods:
			case <-ctx.Done():
			}
		}
		if !sleep(ctx, cutOffPeriod) {
			return
		}
	}
}

// cutOff stops the pod because the masters cannot be reached.
func (w *worker) cutOff(why string) {
	w.mu.Lock()
	w.cut, w.stopReason = true, why
	w.mu.Unlock()
	w.stop(errCutOff)
}

func (w *worker) isCutOff() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cut
}

// resumes reports whether the pod is still assigned to this node after the masters have learned
// that it was stopped by cutOff: it was not replaced.
func (w *worker) resumes(p *object.Pod) bool {
	return w.isCutOff() && p.Status.Phase == object.PodStopped && p.Returns()
}
