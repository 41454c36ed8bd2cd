package lab

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/procfs"
)

// Sleep waits for d. It returns an error if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// Until calls done, with a pause between the calls, until it returns true or an error, or ctx ends.
func Until(ctx context.Context, pause time.Duration, done func() (bool, error)) error {
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if err := Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// Bounded runs work for at most the limit. Reaching the limit is a result and not an error.
func Bounded(ctx context.Context, limit time.Duration, work func(context.Context) error) (finished bool, err error) {
	deadline := time.Now().Add(limit)
	bounded, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err = work(bounded)
	if err != nil && ctx.Err() == nil && !time.Now().Before(deadline) {
		return false, nil
	}
	return err == nil, err
}

// ErrMemory is the cause with which GuardMemory ends a context.
var ErrMemory = errors.New("the machine was running out of memory")

// GuardMemory returns a context that ends when less than a tenth of the machine's memory is available.
func GuardMemory(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		cancel(Until(ctx, 100*time.Millisecond, func() (bool, error) { return false, checkMemory() }))
	}()
	return ctx, func() { cancel(nil) }
}

func checkMemory() error {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return err
	}
	m, err := fs.Meminfo()
	switch {
	case err != nil:
		return err
	case m.MemTotalBytes == nil || m.MemAvailableBytes == nil:
		return errors.New("/proc/meminfo does not report the available memory")
	case *m.MemAvailableBytes < *m.MemTotalBytes/10:
		return fmt.Errorf("%w: %d of %d MiB were available", ErrMemory, *m.MemAvailableBytes>>20, *m.MemTotalBytes>>20)
	}
	return nil
}
