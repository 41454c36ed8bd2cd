package agent

import (
	"context"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// sidecarGrace is the least time between stop signal and kill for sidecars, even if the other
// containers have used up the pod's grace period.
const sidecarGrace = 2 * time.Second

// runContainers runs the containers after the init containers until all regular ones have finished,
// or ctx ends. Sidecars are ready before the others start and are stopped after them.
func (w *worker) runContainers(ctx context.Context) {
	sidecarContext, stopSidecars := context.WithCancel(ctx)
	defer stopSidecars()
	over := true // the regular containers had finished before this agent started
	for _, r := range w.runners {
		over = over && (r.init || r.c.Sidecar || r.finished())
	}
	var sidecars, others sync.WaitGroup
	for _, r := range w.runners {
		switch {
		case r.init:
		case !r.c.Sidecar:
			others.Go(func() {
				if r.adopted != nil && r.adopted.State != container.Created || w.awaitSidecars(ctx, r) {
					r.run(ctx)
				}
			})
		case !over:
			sidecars.Go(func() { r.run(sidecarContext) })
		}
	}
	others.Wait()
	stopSidecars()
	sidecars.Wait()
	for _, r := range w.runners {
		if r.c.Sidecar && ctx.Err() == nil { // problems of a sidecar do not matter any more
			w.change(func(*object.PodStatus) {
				maps.DeleteFunc(w.troubles, func(what string, _ trouble) bool {
					return what == r.c.Name || strings.HasSuffix(what, " of "+r.c.Name) // such as its start
				})
			})
		}
	}
	retry := doubling(time.Second, 30*time.Second)
	for w.hasSidecars() && ctx.Err() == nil && !w.stopContainers(ctx) {
		sleep(ctx, retry.NextBackOff())
	}
}

// finished reports whether the adopted attempt of a container was its last.
func (r *runner) finished() bool {
	if r.adopted == nil || r.adopted.State != container.Exited {
		return false
	}
	code := r.adopted.ExitCode
	if r.cut {
		code = -1
	}
	return !r.restarts(outcome{code: code})
}

func (w *worker) hasSidecars() bool { return hasSidecars(w.pod.Spec.Pod) }

func hasSidecars(t *object.PodTemplate) bool {
	for i := range t.Containers {
		if t.Containers[i].Sidecar {
			return true
		}
	}
	return false
}

// awaitSidecars returns when all sidecars have been ready; false if ctx ends first.
func (w *worker) awaitSidecars(ctx context.Context, r *runner) bool {
	select {
	case <-w.sidecarsReady:
		return ctx.Err() == nil
	default:
	}
	w.change(func(*object.PodStatus) { r.status.Message = "waits until the pod's sidecars are ready" })
	select {
	case <-w.sidecarsReady:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
