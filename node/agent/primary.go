package agent

import (
	"context"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// primaryProbe is the state of a container's primary probe. Unlike other probes, it runs until the container has
// ended, because programs hand their role over while they stop. It is guarded by worker.mu.
type primaryProbe struct {
	passes bool

	podReady bool // the pod is ready, apart from this probe
	current  bool // the result is not older than the pod's readiness

	stop   context.CancelFunc // nil unless the probe runs
	repeat context.CancelFunc // makes it try again at once; may be nil
}

// confirmReadiness returns whether a pod may be reported as ready. The masters take a ready pod without a claim for a
// replica, so a failure from before the program answered must not count.
func (p *primaryProbe) confirmReadiness(ready bool) bool {
	switch {
	case ready == p.podReady:
	case !ready:
		p.current = false
	case !p.current && p.repeat != nil:
		p.repeat()
	}
	p.podReady = ready
	return ready && (p.current || p.passes)
}

// cancel stops the probe and keeps its result.
func (p *primaryProbe) cancel() {
	if p.stop != nil {
		p.stop()
	}
}

// end stops the probe of a container that has ended, and withdraws its claim.
func (p *primaryProbe) end() {
	p.cancel()
	*p = primaryProbe{}
}

// primaryRunner returns the runner of the container with the primary probe, or nil.
func (w *worker) primaryRunner() *runner {
	for _, r := range w.runners {
		if r.c.Primary != nil {
			return r
		}
	}
	return nil
}

// adoptPrimaryProbe continues with the result of an earlier agent, if its container is still running.
func (r *runner) adoptPrimaryProbe(ctx context.Context, found []container.Status) {
	before := r.w.pod.Status
	for _, c := range before.Containers {
		runs := func(s container.Status) bool { return s.ID == c.ID && s.State == container.Running }
		if c.Name != r.c.Name || !slices.ContainsFunc(found, runs) {
			continue
		}
		r.w.mu.Lock()
		r.primary.passes, r.primary.current = before.Primary, before.Ready
		r.w.status.Address = before.Address
		r.w.mu.Unlock()
		if before.Primary || before.Ready {
			r.startPrimaryProbe(ctx, c.ID, 0)
		}
	}
}

// cancelPrimaryProbe stops the probe when its worker ends. The container may keep running for the next agent.
func (r *runner) cancelPrimaryProbe() {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	r.primary.cancel()
}

// endPrimaryProbe reports that a container has ended, if it has a primary probe.
func (r *runner) endPrimaryProbe() {
	if r.c.Primary != nil {
		r.w.change(func(*object.PodStatus) { r.primary.end() })
	}
}

// startPrimaryProbe starts the probe in the background, unless it runs already. It outlasts ctx.
func (r *runner) startPrimaryProbe(ctx context.Context, id string, delay object.Duration) {
	r.w.mu.Lock()
	defer r.w.mu.Unlock()
	if r.primary.stop != nil {
		return
	}
	ctx, r.primary.stop = context.WithCancel(context.WithoutCancel(ctx))
	address := r.w.status.Address
	r.w.a.wg.Go(func() {
		p, ok := r.prepareProbe(ctx, "primary", r.c.Primary.Probe())
		if !ok || !sleep(ctx, delay.D()) {
			return
		}
		p.Delay = 0
		for ctx.Err() == nil {
			r.watchPrimaryProbe(ctx, id, address, p)
		}
	})
}

// watchPrimaryProbe runs the probe until its result changes or has to be repeated. Failures are normal on replicas,
// so their reasons are neither reported nor logged.
func (r *runner) watchPrimaryProbe(ctx context.Context, id, address string, p object.Probe) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r.w.mu.Lock()
	passed := r.primary.passes
	if ctx.Err() == nil { // otherwise the state belongs to the next container
		r.primary.repeat = cancel
	}
	r.w.mu.Unlock()
	if !passed {
		p.Failure = 1 // the threshold protects a claim, and must not delay the readiness of a replica
	}
	exec := r.exec(id, r.programOf("primary.exec.command"))
	r.w.a.cfg.Prober.Watch(ctx, r.w.id+"/primary", address, p, exec, func(passes bool, _ string) {
		r.w.change(func(*object.PodStatus) {
			if ctx.Err() == nil {
				r.primary.passes = passes
				r.primary.current = r.primary.current || r.primary.podReady
			}
		})
		if passes != passed && ctx.Err() == nil {
			r.w.log.Info("the result of the primary probe has changed", "passes", passes)
			sleep(ctx, p.Period.D())
			cancel()
		}
	})
}
