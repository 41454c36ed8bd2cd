package agent

import (
	"context"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/berthdev/berth/node/agent/internal/wait"
)

func doubling(first, most time.Duration) *backoff.ExponentialBackOff {
	return wait.Doubling(first, most)
}

func sleep(ctx context.Context, d time.Duration) bool { return wait.Sleep(ctx, d) }

// now returns the time in the form that is reported: UTC without the monotonic clock, so that times
// read back from the masters compare equal.
func now() time.Time { return time.Now().UTC().Round(0) }
