package apply

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	pollPeriod = 250 * time.Millisecond
	// quietTime is how long a wait lasts before the progress shows its reason, and the least time between two reasons.
	quietTime = 3 * time.Second
)

// await repeats a check until it has nothing to wait for, or the timeout expires. It also waits for a leader.
func (r *run) await(ctx context.Context, check func(context.Context) (waits []string, err error)) error {
	limited, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	reason, shown := "there is no answer", ""
	shownAt := time.Now()
	for limited.Err() == nil {
		switch waits, err := check(limited); {
		case err == nil && len(waits) == 0:
			return nil
		case limited.Err() != nil: // the previous reason says more than the interrupted check
		case err == nil:
			reason = strings.Join(waits, "; ")
		case isTransient(err):
			reason = err.Error()
		default:
			return err
		}
		if limited.Err() == nil && reason != shown && time.Since(shownAt) >= quietTime {
			r.note("waiting: %s", reason)
			shown, shownAt = reason, time.Now()
		}
		select {
		case <-limited.Done():
		case <-time.After(pollPeriod):
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return &object.Error{Code: object.CodeTimeout, Message: fmt.Sprintf("timed out after %s: %s", object.Duration(r.Timeout), reason)}
}

// retry repeats an idempotent request during elections and conflicts.
func (r *run) retry(ctx context.Context, request func(context.Context) error) error {
	return r.await(ctx, func(ctx context.Context) ([]string, error) {
		err := request(ctx)
		if object.IsCode(err, object.CodeConflict) {
			return []string{err.Error()}, nil
		}
		return nil, err
	})
}
