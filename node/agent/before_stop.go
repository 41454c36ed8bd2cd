package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// signalTime is the end of the grace period that before_stop cannot use, so that the container still gets its
// stop signal.
const signalTime = 2 * time.Second

// beforeStop waits for the stop_delay of a running container, runs its before_stop command, and returns what is left of
// the grace period. It runs once for each attempt, unless it is interrupted.
func (r *runner) beforeStop(ctx context.Context, id string, grace time.Duration) time.Duration {
	if len(r.c.BeforeStop) == 0 && r.c.StopDelay == 0 || grace <= 0 {
		return grace
	}
	r.w.mu.Lock()
	again := r.prepared == id
	r.w.mu.Unlock()
	if again {
		return grace
	}
	reserve, begun := min(signalTime, grace/2), time.Now()
	limited, cancel := context.WithTimeout(ctx, grace-reserve)
	defer cancel()
	sleep(limited, r.c.StopDelay.D())
	err := r.runBeforeStop(limited, id)
	left := max(grace-time.Since(begun), reserve)
	if ctx.Err() != nil {
		return left
	}
	r.w.mu.Lock()
	r.prepared = id
	r.w.mu.Unlock()
	var ended *container.NotFoundError // the command may stop the container itself
	if err == nil || errors.As(err, &ended) {
		return left
	}
	why := r.w.masker(ctx)(err.Error())
	if errors.Is(err, context.DeadlineExceeded) {
		why = fmt.Sprintf("%s did not end within %s; raise grace if it needs more time", r.c.BeforeStop[0], object.Duration((grace - reserve).Round(time.Millisecond)))
	}
	r.w.log.Warn("before_stop failed", "container", r.c.Name, "why", why)
	r.w.a.reports.addEvent(object.NodeEvent{Reason: "before_stop_failed", Warning: true, Pod: r.w.pod.Ref(),
		Message: fmt.Sprintf("before_stop of container %s failed: %.300s", r.c.Name, why)})
	return left
}

func (r *runner) runBeforeStop(ctx context.Context, id string) error {
	if len(r.c.BeforeStop) == 0 {
		return nil
	}
	command, err := r.arguments(ctx, "before_stop", object.Placeholder.String)
	if err != nil {
		return err
	}
	return r.exec(id, r.c.BeforeStop[0])(ctx, command)
}
