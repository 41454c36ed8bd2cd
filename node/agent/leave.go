package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

const (
	// leavePause is the time between two requests of a pod that waits for other nodes, and between its checks
	// whether it may still wait.
	leavePause = 100 * time.Millisecond
	// leaveRequest limits each of these requests. The masters name the missing nodes only at its end.
	leaveRequest = 2 * timing.SecondTry
)

var errLeaveTimeout = errors.New("the wait for other nodes has reached its limit")

// awaitLeft delays the stop signal until traffic goes elsewhere: until the masters know that the
// pod stops and the proxies of all nodes have applied it. The grace period begins afterwards.
func (w *worker) awaitLeft(ctx context.Context, reported <-chan struct{}) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := max(w.a.cfg.LeaveTime, timing.LeaveWait)
	go func() { cancel(w.limitLeave(ctx, limit)) }()
	select {
	case <-reported:
	case <-ctx.Done():
		return
	}
	if len(w.a.cfg.Tools) == 0 {
		return // not part of the cluster's network: the pod got no traffic through services
	}
	obstacle := w.askUntilLeft(ctx)
	if obstacle == "" {
		return
	}
	w.log.Info("stopping before all nodes have acknowledged that the pod leaves", "why", obstacle)
	if errors.Is(context.Cause(ctx), errLeaveTimeout) {
		message := fmt.Sprintf("stopping after a wait of %s, although requests may still arrive: %s", limit, obstacle)
		w.a.reports.addEvent(object.NodeEvent{Pod: w.pod.Ref(), Reason: "leave_timeout", Warning: true, Message: message})
	}
}

// limitLeave returns when a pod must stop waiting for other nodes: with errLeaveTimeout at the limit, or with nil
// once LeaveTime has passed and the stop is urgent.
func (w *worker) limitLeave(ctx context.Context, limit time.Duration) error {
	began := time.Now()
	for pause := w.a.cfg.LeaveTime; sleep(ctx, pause) && !w.stopIsUrgent(); pause = leavePause {
		if time.Since(began) >= limit {
			return errLeaveTimeout
		}
	}
	return nil
}

// stopIsUrgent reports whether the pod has a reason to stop that cannot wait for a node that lags.
func (w *worker) stopIsUrgent() bool {
	select {
	case <-w.a.halting:
		return true
	case <-w.a.purging:
		return true
	case <-w.gone:
		return true
	default:
	}
	if len(w.a.cfg.Tools) == 0 || w.isCutOff() {
		return true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.evicted || w.givenUp
}

// askUntilLeft returns "" when the pod gets no new requests, or the last obstacle when ctx ends. Meanwhile, the
// pod's status shows the obstacle.
func (w *worker) askUntilLeft(ctx context.Context) string {
	before := w.current()
	defer w.change(func(s *object.PodStatus) { s.Message = before.Message })
	obstacle := "the masters have not confirmed its removal from services"
	for {
		request, cancel := context.WithTimeout(ctx, leaveRequest)
		err := w.a.cfg.Masters.AwaitLeft(request, w.pod.Ref(), w.pod.Created)
		cancel()
		if err == nil {
			return ""
		}
		if answer, ok := errors.AsType[*object.Error](err); ok && answer.Ref == w.pod.Ref() {
			obstacle = answer.Message
		}
		if !sleep(ctx, leavePause) {
			return obstacle
		}
		w.change(func(s *object.PodStatus) { s.Message = "waiting to stop: " + obstacle })
	}
}

const (
	// quietTime is how long a pod without new requests may take to finish those in progress, at
	// most half of its grace period.
	quietTime = 2 * time.Second
	quietLook = 25 * time.Millisecond
)

// awaitQuiet waits until the requests in progress are finished: all bytes received by the pod and
// all of its answer by the client. A server that exits immediately on the stop signal would lose
// them. It does not wait for idle connections to close.
func (w *worker) awaitQuiet(ctx context.Context) {
	t := w.pod.Spec.Pod
	if w.a.cfg.Connections == nil || t == nil || w.namespaces.Net == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, min(quietTime, t.Grace.D()/2))
	defer cancel()
	for {
		n, err := w.a.cfg.Connections(w.namespaces.Net)
		if err != nil {
			w.log.Debug("cannot count open connections", "error", err)
			return
		}
		if n == 0 || !sleep(ctx, quietLook) {
			return
		}
	}
}
