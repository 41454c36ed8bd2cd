package agent

import (
	"context"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// Every worker begins with the status "starting", and then looks for the containers that an earlier agent has left.
// Until it has adopted them, or knows that it has to start the pod, it does not report or save that status. Otherwise,
// any early change, such as the result of a primary probe, would take a healthy pod out of its services.

// withholdsStatus reports whether the status does not describe the pod yet; mu is held. A stop or an eviction
// is reported at any time.
func (w *worker) withholdsStatus() bool {
	return w.adopting && w.status.Phase == object.PodStarting && !w.evicted
}

// endAdoption reports the pod's first status. The channel is closed when the masters have stored it.
func (w *worker) endAdoption() <-chan struct{} {
	return w.change(func(*object.PodStatus) { w.adopting = false })
}

// statusToSave returns the status from which the next agent continues.
func (w *worker) statusToSave() object.PodStatus {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.withholdsStatus() {
		return w.pod.Status
	}
	return w.status
}

// adopt takes over the containers of an earlier agent. It returns true if the pod's sandbox is
// intact and in use.
func (w *worker) adopt(ctx context.Context, found []container.Status) (bool, error) {
	var running, mains int
	for _, s := range found {
		r := w.runner(s.Name)
		if r == nil {
			continue
		}
		if r.adopted == nil || s.Attempt > r.adopted.Attempt {
			r.adopted = &s
		}
		if s.State == container.Running {
			running++
		}
		if t := w.pod.Spec.Pod; !r.init && t.InitAfter(r.c) == len(t.Init) {
			mains++
		}
	}
	if running == 0 {
		w.resume()
		return false, ctx.Err()
	}
	addr, okAddr := w.attached()
	paths, okPaths := w.volumePaths()
	ns, err := w.sandbox()
	if !okAddr || !okPaths || err != nil {
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		w.log.Warn("cannot adopt the pod's containers; starting the pod again", "address", okAddr, "volumes", okPaths, "error", err)
		for _, r := range w.runners {
			r.adopted = nil
			r.endPrimaryProbe()
		}
		w.endAdoption()
		w.persist(ctx, "removal of its earlier containers", func() error { return w.clean(ctx) })
		return false, ctx.Err()
	}
	if err := w.guard(addr, true); err != nil {
		w.log.Error("cannot apply network policies to an adopted pod", "error", err) // the earlier rules are still there
	}
	if err := w.forward(addr); err != nil {
		w.log.Error("cannot forward host ports to an adopted pod", "error", err) // the earlier rules may still work
	}
	w.namespaces, w.address, w.paths, w.etc = ns, addr.String(), paths, w.a.etcDir(w.id)
	for _, r := range w.runners {
		r.passed = r.init && mains > 0
	}
	w.change(func(s *object.PodStatus) {
		s.Address = w.address
		for _, r := range w.runners {
			if x := r.adopted; x != nil && x.State == container.Running {
				r.setVersions(w.applied)
			}
			for _, c := range w.pod.Status.Containers {
				switch {
				case c.Name != r.c.Name:
				case r.passed:
					r.status = c
				default: // the runtime has no such container
					r.status.LastLog, r.status.Message, r.status.Reason = c.LastLog, c.Message, c.Reason
				}
			}
			if r.passed {
				r.markSucceeded() // its success may not have been reported
			}
		}
	})
	for _, r := range w.runners {
		switch s := r.adopted; {
		case s == nil || r.passed:
		case s.State == container.Running:
			r.takeOver(s)
		case s.State == container.Exited:
			r.takeOverExit(s)
		}
	}
	w.endAdoption()
	w.log.Info("adopted", "running", running)
	return true, nil
}

// takeOver continues with a running container that an earlier agent has started.
func (r *runner) takeOver(s *container.Status) {
	r.expectExit(s.Attempt)
	devices := r.exclusiveDevices()
	r.w.change(func(*object.PodStatus) {
		r.markAdopted(s)
		r.running = s.ID // adopt has set its versions
		r.status.State, r.status.Devices = "running", devices
		if s.Image != "" {
			r.status.Image = s.Image
		}
		for _, c := range r.w.pod.Status.Containers {
			if c.Name == r.c.Name && c.ID == s.ID {
				r.ready = c.Ready // avoids a flapping readiness after a restart of the agent; the probe corrects it
			}
		}
		if r.c.Readiness == nil && r.c.Startup == nil {
			r.ready = true
		}
	})
	r.w.requestReload() // its files may have changed while no agent was running
}

// takeOverExit continues with an earlier agent's container that has exited, and returns how it ended. It can be
// repeated.
func (r *runner) takeOverExit(s *container.Status) outcome {
	o := outcome{code: s.ExitCode, oom: s.OOM, nodeOOM: s.NodeOOM, at: s.Finished, ran: s.Finished.Sub(s.Started), cut: r.cut, repeats: r.repeats()}
	if r.cut {
		o.code = -1 // see resume
	}
	r.w.change(func(*object.PodStatus) {
		r.markAdopted(s)
		r.resting = o.repeats && o.worked()
	})
	return o
}

// markAdopted puts an earlier agent's attempt into the container's status; worker.mu is held.
func (r *runner) markAdopted(s *container.Status) {
	r.started = true
	r.status.ID, r.status.Started = s.ID, s.Started.UTC().Round(0)
	r.status.Restarts = max(r.status.Restarts, r.restartsAt(s.Attempt))
}
