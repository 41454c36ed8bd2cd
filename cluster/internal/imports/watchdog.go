package imports

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

// watchdog keeps an import from waiting for nodes that are dead or hang, but still count as ready. It waits for a slow
// node as long as that answers other requests, and gives up none before a node has succeeded.
type watchdog struct {
	agents    Agents
	succeeded atomic.Bool

	mu          sync.Mutex
	unreachable map[string]error
}

func newWatchdog(agents Agents) *watchdog {
	return &watchdog{agents: agents, unreachable: map[string]error{}}
}

// run sends a request to a node, unless an earlier one has found it unreachable.
func (w *watchdog) run(ctx context.Context, node string, request func(context.Context) error) error {
	if err := w.failure(node); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { cancel(w.watch(ctx, node)) }()
	err := request(ctx)
	if err == nil {
		w.succeeded.Store(true)
		return nil
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if ctx.Err() != nil || w.ping(ctx, node) != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.unreachable[node] = err
	}
	return err
}

// failure returns the error of a node that is unreachable, and nil for any other.
func (w *watchdog) failure(node string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.unreachable[node]
}

// watch returns when ctx has ended, or with the reason to give up a node.
func (w *watchdog) watch(ctx context.Context, node string) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
		if w.ping(ctx, node) != nil && w.succeeded.Load() {
			return object.Errorf(object.CodeUnavailable, object.Ref{Kind: object.KindNode, Name: node}, "its agent or its containerd does not answer")
		}
	}
}

func (w *watchdog) ping(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, timing.Heartbeat)
	defer cancel()
	return w.agents.Ping(ctx, node)
}
