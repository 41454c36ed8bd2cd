package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// reasonNodeStopped is the reason of a pod that was stopped because its machine was shut down. From
// it the next agent knows that the containers did not end by themselves.
const reasonNodeStopped = "node_stopped"

// Halt makes Run stop all pods because the machine is shutting down: each leaves its services
// first, then its containers are stopped. The pods stay bound to the node and keep their volumes,
// addresses and restart counts; the next agent starts them again.
func (a *Agent) Halt() { a.halt.Do(func() { close(a.halting) }) }

// StopTime returns how long Halt and Purge may take, given the pods' grace periods.
func (a *Agent) StopTime() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	var grace time.Duration
	for _, w := range a.workers {
		if t := w.pod.Spec.Pod; t != nil {
			took := t.Grace.D()
			if hasSidecars(t) {
				took += sidecarGrace
			}
			grace = max(grace, took)
		}
	}
	return a.cfg.LeaveTime + quietTime + grace
}

// refusePods makes the node not ready, with why as the reason, and returns the workers of its pods.
func (a *Agent) refusePods(why string) []*worker {
	a.mu.Lock()
	a.stopReason = why
	clear(a.waiting)
	workers := slices.Collect(maps.Values(a.workers))
	a.mu.Unlock()
	a.updateCondition()
	return workers
}

// stopWorkers stops the workers with a cause and waits until they have ended, or ctx ends.
func stopWorkers(ctx context.Context, workers []*worker, why error) error {
	for _, w := range workers {
		w.stop(why)
	}
	for _, w := range workers {
		select {
		case <-w.done:
		case <-ctx.Done():
			return fmt.Errorf("interrupted while pod %s was being stopped", w.key)
		}
	}
	return nil
}

// haltAll stops the containers of all pods.
func (a *Agent) haltAll(ctx context.Context) error {
	a.log.Info("the machine is shutting down; its pods are stopped and will start again with it")
	return stopWorkers(ctx, a.refusePods("the machine is being shut down"), errHalt)
}

// halt stops the pod's containers like those of a deleted pod, but keeps what the next agent needs
// to start it again. A pod that has finished stays as it is.
func (w *worker) halt(ctx context.Context) {
	if w.ended() {
		return
	}
	w.mu.Lock()
	wasReady := w.wasReady
	w.troubles = map[string]trouble{"node": {reasonNodeStopped, "its node was shut down; the pod starts again with the node"}}
	var cut []*runner
	for _, r := range w.runners {
		if r.status.State == "running" {
			cut = append(cut, r)
		}
	}
	w.mu.Unlock()
	reported := w.change(func(s *object.PodStatus) {
		s.Phase, s.Ready, s.ReadySince = object.PodStopping, false, time.Time{}
		s.Reason, s.Message = reasonNodeStopped, "its node is being shut down"
	})
	if wasReady || w.servesUnready() {
		w.awaitLeft(ctx, reported)
		w.awaitQuiet(ctx)
	}
	stopped := w.stopContainers(ctx)
	if ctx.Err() != nil {
		return
	}
	var errs []error
	if stopped {
		errs = append(errs, w.a.leases.Release(w.id))
	}
	if w.a.cfg.HostPorts != nil {
		errs = append(errs, w.a.cfg.HostPorts.Release(w.id))
	}
	if w.a.cfg.Guard != nil {
		errs = append(errs, w.a.cfg.Guard.Release(w.id))
	}
	if err := errors.Join(append(errs, w.a.cfg.Sandboxes.Remove(w.id))...); err != nil {
		w.log.Warn("a sandbox was not removed; it ends with the machine", "error", err)
	}
	w.mu.Lock()
	for _, r := range cut {
		r.status.State, r.status.ExitCode, r.status.Finished = "waiting", 0, time.Time{}
		r.status.Reason, r.status.Message = "", ""
	}
	w.mu.Unlock()
	w.change(func(s *object.PodStatus) { s.Phase, s.Address, s.Started = object.PodPending, "", time.Time{} })
	w.log.Info("stopped until the machine is back")
}
