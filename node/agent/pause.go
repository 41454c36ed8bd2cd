package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// For the last pass of a backup, the node pauses the pods that write the volume: it stops their containers, and keeps
// their sandboxes, volumes and secrets. It can therefore start them again without the masters.

// reasonPaused is the reason of a pod whose containers are stopped for a backup.
const reasonPaused = "paused"

// pause keeps the writers of one volume stopped.
type pause struct {
	volume *object.PersistentVolume
	ended  chan struct{}
}

// pauses has the pauses of a node, and the workers that they may have to interrupt.
type pauses struct {
	mu      sync.Mutex
	active  []*pause
	running map[*worker]context.CancelFunc
}

// begin interrupts the workers that the task of a volume disturbs, and holds them back until end is called.
func (ps *pauses) begin(x *object.PersistentVolume) (end func()) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := &pause{volume: x, ended: make(chan struct{})}
	ps.active = append(ps.active, p)
	for w, interrupt := range ps.running {
		if w.disturbs(x) {
			interrupt()
		}
	}
	return sync.OnceFunc(func() {
		ps.mu.Lock()
		defer ps.mu.Unlock()
		ps.active = slices.DeleteFunc(ps.active, func(other *pause) bool { return other == p })
		close(p.ended)
	})
}

// enter returns the pause that holds a worker back. If there is none, the worker may start containers, and the next
// pause calls interrupt.
func (ps *pauses) enter(w *worker, interrupt context.CancelFunc) *pause {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if i := slices.IndexFunc(ps.active, func(p *pause) bool { return w.disturbs(p.volume) }); i >= 0 {
		return ps.active[i]
	}
	ps.running[w] = interrupt
	w.resting.Store(false)
	return nil
}

func (ps *pauses) leave(w *worker) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	delete(ps.running, w)
}

// disturbs reports whether the pod must not run during the task of a volume.
func (w *worker) disturbs(x *object.PersistentVolume) bool {
	return slices.ContainsFunc(w.pod.Spec.Volumes, func(m object.PodVolume) bool { return m.Source.ID == x.Spec.Source.ID && x.Spec.Task.Disturbs(&m) })
}

// volumePods implements volumes.Pods.
type volumePods struct{ a *Agent }

// Disturb reports whether a pod of this node has to end before the task of a volume can begin. The masters do
// not wait for a pod with a shared volume whose row was deleted, for example while this node was unreachable.
func (v volumePods) Disturb(x *object.PersistentVolume) bool {
	return !x.Refilling() && slices.ContainsFunc(v.a.currentWorkers(), func(w *worker) bool {
		p := object.Pod{Status: w.current()}
		if p.Terminal() || w.ended() || !w.disturbs(x) {
			return false
		}
		pausedForTask := x.Spec.Task.Pause && w.resting.Load()
		return !pausedForTask
	})
}

// Pause returns when no container writes a volume any more. The containers start again when resume is called.
func (v volumePods) Pause(ctx context.Context, x *object.PersistentVolume) (resume func(), err error) {
	for _, w := range v.a.currentWorkers() {
		if w.disturbs(x) && !w.ended() && w.current().Phase == object.PodRunning {
			if _, err := w.readContents(ctx); err != nil { // an agent that has adopted the pod does not have its secrets yet
				return nil, fmt.Errorf("pod %s could not start again after a stop: %w", w.pod.Name, err)
			}
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, v.a.StopTime()+x.Spec.Task.Backup.Limit.D(), errors.New("its writer has not stopped"))
	defer cancel()
	resume = v.a.pauses.begin(x)
	for v.Disturb(x) {
		if !sleep(ctx, quietLook) {
			resume()
			return nil, context.Cause(ctx)
		}
	}
	return resume, nil
}

// runWithPauses runs the pod's containers until they have finished or ctx ends.
func (w *worker) runWithPauses(ctx context.Context) {
	defer w.a.pauses.leave(w)
	for {
		running, interrupt := context.WithCancel(ctx)
		p := w.a.pauses.enter(w, interrupt)
		if p == nil {
			w.clearTrouble("pause")
			w.runToEnd(running)
		}
		interrupt()
		if ctx.Err() != nil || w.ended() || !w.rest(ctx) {
			return
		}
		if p != nil {
			w.setTrouble("pause", reasonPaused, "is stopped while the last changes of "+p.volume.Ref().Address()+" are backed up")
			select {
			case <-p.ended:
			case <-ctx.Done():
				return
			}
		}
	}
}

// rest takes the pod out of its services, stops its containers, and prepares their next start. It returns false if ctx
// ends first.
func (w *worker) rest(ctx context.Context) bool {
	if w.resting.Load() {
		return true
	}
	reported := w.change(func(s *object.PodStatus) {
		s.Phase, s.Ready, s.ReadySince = object.PodStopping, false, time.Time{}
		s.Reason, s.Message = reasonPaused, "is being stopped for a backup"
	})
	w.awaitLeft(ctx, reported)
	w.awaitQuiet(ctx)
	for !w.stopContainers(ctx) {
		if !sleep(ctx, time.Second) {
			return false
		}
	}
	w.change(func(s *object.PodStatus) {
		s.Phase, s.Started = object.PodStarting, time.Time{}
		w.sidecarsReady, w.sidecarsServed = make(chan struct{}), false
		for _, r := range w.runners {
			if !r.passed {
				r.markPaused()
			}
		}
	})
	w.resting.Store(true)
	return true
}

// markPaused prepares a stopped container for a start that does not count as a restart; worker.mu is held.
func (r *runner) markPaused() {
	if r.adopted != nil {
		r.countAttempt()
	}
	r.last = cmp.Or(r.running, r.last)
	r.running, r.versions, r.exits, r.waitFor = "", nil, nil, -1
	r.ready, r.started, r.failed = false, false, false
	r.primary.end()
	r.status.State, r.status.ExitCode, r.status.Reason, r.status.Message = "waiting", 0, "", ""
	r.status.Pauses = max(0, r.attempt+1-r.status.Restarts)
}

// restartsAt returns how many restarts have led to an attempt; worker.mu is held.
func (r *runner) restartsAt(attempt int) int { return max(0, attempt-r.status.Pauses) }
