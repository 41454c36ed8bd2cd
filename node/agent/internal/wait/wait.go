// Package wait has the delays and the limits on concurrency that the parts of the agent share. Each wait ends with its
// context. The package knows nothing else of Berth.
package wait

import (
	"context"
	"time"

	"github.com/cenkalti/backoff/v7"
)

// Doubling returns delays that begin at first and double up to most, without jitter.
func Doubling(first, most time.Duration) *backoff.ExponentialBackOff {
	return &backoff.ExponentialBackOff{InitialInterval: first, Multiplier: 2, MaxInterval: most}
}

// Sleep waits for d; it returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

// Slots limits how many operations run at once.
type Slots chan struct{}

// Acquire waits for a free slot, or until ctx ends.
func (s Slots) Acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Release frees a slot.
func (s Slots) Release() { <-s }
