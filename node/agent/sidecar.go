package agent

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// sidecarGrace is the least time between stop signal and kill for sidecars, even if the other
// containers have used up the pod's grace period.
const sidecarGrace = 2 * time.Second

// runContainers runs the containers until all regular ones have finished, or ctx ends. Sidecars start before them and
// are stopped after them. It reports whether the init containers have succeeded.
func (w *worker) runContainers(ctx context.Context) (initialized bool) {
	sidecarContext, stopSidecars := context.WithCancel(ctx)
	defer stopSidecars()
	over := true // the regular containers had finished before this agent started
	for _, r := range w.runners {
		over = over && (r.init || r.c.Sidecar || r.finished())
	}
	order, reached := w.startOrder(), 0
	for i, r := range order {
		if r.adopted != nil && r.adopted.State == container.Running {
			reached = i // an earlier agent has waited for those before it
		}
	}
	var sidecars, others sync.WaitGroup
	for i, r := range order {
		initialized = !r.init || w.runInit(ctx, r)
		if !initialized {
			break
		}
		switch {
		case r.init:
		case !r.c.Sidecar:
			others.Go(func() {
				if r.adopted != nil && r.adopted.State != container.Created || w.awaitSidecars(ctx, r) {
					r.run(ctx)
				}
			})
		case !over:
			starting, started := context.WithCancel(sidecarContext)
			r.releaseNext = started
			sidecars.Go(func() { r.run(sidecarContext) })
			if r.c.StartBefore != "" && i >= reached {
				<-starting.Done()
			}
		}
	}
	others.Wait()
	stopSidecars()
	sidecars.Wait()
	w.endSidecars(ctx)
	return initialized
}

// runInit runs an init container unless it has succeeded already, and reports whether it has.
func (w *worker) runInit(ctx context.Context, r *runner) bool {
	if !r.passed && r.run(ctx) {
		w.acceptContent(ctx) // it may have cleared a cache
		r.passed = true
	}
	return r.passed
}

// startOrder returns the init containers with the ordered sidecars among them, and then the other containers.
func (w *worker) startOrder() (order []*runner) {
	t := w.pod.Spec.Pod
	if t == nil {
		return nil
	}
	inits, containers := w.runners[:len(t.Init)], w.runners[len(t.Init):]
	addSidecarsBefore := func(init int) {
		for _, r := range containers {
			if r.c.StartBefore != "" && t.InitAfter(r.c) == init {
				order = append(order, r)
			}
		}
	}
	for i, r := range inits {
		addSidecarsBefore(i)
		order = append(order, r)
	}
	addSidecarsBefore(len(inits))
	for _, r := range containers {
		if r.c.StartBefore == "" {
			order = append(order, r)
		}
	}
	return order
}

// stopOrder returns the groups of containers that are stopped together. The first has all that are no sidecars.
func (w *worker) stopOrder() [][]*runner {
	var regular, sidecars []*runner
	var ordered [][]*runner
	for _, r := range slices.Backward(w.startOrder()) {
		switch {
		case !r.c.Sidecar:
			regular = append(regular, r)
		case r.c.StartBefore == "":
			sidecars = append(sidecars, r)
		default:
			ordered = append(ordered, []*runner{r})
		}
	}
	return append([][]*runner{regular, sidecars}, ordered...)
}

// endSidecars stops the sidecars of a pod whose work is over.
func (w *worker) endSidecars(ctx context.Context) {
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
