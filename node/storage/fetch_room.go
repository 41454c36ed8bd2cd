package storage

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// loadReserve is the free space that the load of a dump leaves to the pods on the same disk.
const loadReserve = 1 << 30

// whileRoom calls f, which writes an unknown amount to dir, and cancels it before it fills the disk.
func whileRoom(ctx context.Context, dir string, f func(context.Context) error) error {
	free := func() (uint64, error) {
		var s unix.Statfs_t
		err := unix.Statfs(dir, &s)
		return s.Bavail * uint64(s.Bsize), err
	}
	atStart, err := free()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(250 * time.Millisecond):
			}
			if left, err := free(); err == nil && left < min(loadReserve, atStart/4) {
				cancel(fmt.Errorf("the disk of %s has no room for both the dump and the loaded data; free some space there", dir))
			}
		}
	}()
	return f(ctx)
}
