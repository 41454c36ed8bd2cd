package agent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// resume prepares a pod without running containers for its next start. After a reboot, the exits of
// its containers say nothing about the pod: those that should keep running are started again at
// once, and their restarts are counted on. Init containers run again, since their results are gone:
// namespaces and in-memory volumes.
func (w *worker) resume() {
	_, stands := w.volumePaths()
	if stands && w.a.cfg.Sandboxes.Alive(w.id) {
		return // only the agent was restarted
	}
	w.rebooted = true
	w.mu.Lock()
	defer w.mu.Unlock()
	w.status.Started, w.status.ReadySince = time.Time{}, time.Time{}
	runs := false // whether a regular container still has to run
	for _, r := range w.runners {
		s := r.adopted
		if r.init {
			continue
		}
		if s != nil && s.State == container.Exited {
			code := s.ExitCode
			if r.cut = cutShort(w.pod, s); r.cut {
				code = -1 // its exit code comes from the shutdown
			}
			if r.restarts(outcome{code: code}) {
				r.countAttempt()
			}
		}
		runs = runs || !r.c.Sidecar && (r.adopted == nil || s.State != container.Exited)
	}
	for _, r := range w.runners {
		if r.init && r.adopted != nil && runs {
			r.countAttempt()
		}
	}
}

// cutShort reports whether a container ended because its machine went down. In a pod that may complete,
// that holds for every exit that no agent has seen: a server that the shutdown stops may exit with 0, too.
func cutShort(p *object.Pod, s *container.Status) bool {
	return s.ExitCode < 0 || (p.Status.Reason == reasonNodeStopped || p.Spec.Pod.MayComplete) && slices.ContainsFunc(p.Status.Containers, func(c object.ContainerStatus) bool {
		return c.Name == s.Name && c.State != "exited"
	})
}

// countAttempt makes the next attempt follow the adopted one; worker.mu is held.
func (r *runner) countAttempt() {
	r.attempt, r.last, r.status.Restarts = r.adopted.Attempt, r.adopted.ID, r.restartsAt(r.adopted.Attempt)
	r.adopted = nil
}

// awaitAssignment waits for the masters' first complete list of pods and returns whether this pod
// is in it. After a reboot a pod is not started before that: another node may run it by now.
func (w *worker) awaitAssignment(ctx context.Context) bool {
	for {
		select {
		case <-w.a.firstList:
			return ctx.Err() == nil
		case <-ctx.Done():
			return false
		case <-time.After(resyncPeriod):
			w.log.Info("not started yet: the masters do not answer and may have replaced the pod")
		}
	}
}

// reportCrash queues an event if the machine went down without a shutdown while pods were running.
func (a *Agent) reportCrash(kept []*object.Pod) {
	n := 0
	for _, p := range kept {
		running := func(s container.Status) bool { return s.State == container.Running }
		if p.Status.Phase == object.PodRunning && !hasFinished(p.Status) && !a.cfg.Sandboxes.Alive(podID(keyOf(p))) && !slices.ContainsFunc(a.found[keyOf(p)], running) {
			n++
		}
	}
	if n == 0 {
		return
	}
	message := "it went down without a shutdown: a power failure, a reset or a kernel crash. "
	if n == 1 {
		message += "1 pod ended with it"
	} else {
		message += fmt.Sprintf("%d pods ended with it", n)
	}
	a.log.Warn("the machine went down without a shutdown", "pods", n)
	a.reports.addEvent(object.NodeEvent{Reason: "node_crashed", Warning: true, Message: message})
}
