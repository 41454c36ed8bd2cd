package agent

import (
	"context"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// evictionGrace limits the grace period of an evicted pod, which goes on using what the node lacks.
const evictionGrace = 5 * time.Second

// eviction is the cause with which a pod's containers are ended. The pod fails, so that its workload replaces it.
type eviction struct{ why string }

func (e *eviction) Error() string { return "evicted: " + e.why }

// evict ends a pod, and returns when its resources are free or ctx ends. Persistent volumes stay as they are.
func (w *worker) evict(ctx context.Context, why string) {
	w.interrupt(&eviction{why})
	select {
	case <-w.idle:
	case <-ctx.Done():
	}
}

// endEvicted stops the containers of an evicted pod and removes its files. It does not wait for the masters.
func (w *worker) endEvicted(ctx context.Context, e *eviction) {
	w.log.Warn("evicting the pod", "why", e.why)
	w.a.reports.addEvent(object.NodeEvent{Reason: "pod_evicted", Warning: true, Message: "evicted pod " + w.key.String() + ": " + e.why})
	wasReady := false
	reported := w.change(func(*object.PodStatus) {
		wasReady, w.evicted = w.wasReady, true
		w.troubles["eviction"] = trouble{object.ReasonEvicted, e.Error()}
		for _, r := range w.runners {
			r.ready = false
		}
	})
	if wasReady || w.servesUnready() {
		w.awaitLeft(ctx, reported)
	}
	for retry := doubling(time.Second, 30*time.Second); !w.stopContainers(ctx); {
		if !sleep(ctx, retry.NextBackOff()) {
			return
		}
	}
	w.finish(object.PodFailed)
	w.release(ctx)
}

// canBeEvicted reports whether the pod has containers that run or will be restarted.
func (w *worker) canBeEvicted() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.pod.Spec.Pod != nil && !w.stopping && !w.evicted && !hasFinished(w.status) && (w.status.Phase == object.PodStarting || w.status.Phase == object.PodRunning)
}
