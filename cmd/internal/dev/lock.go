//go:build linux || darwin

package dev

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Lock locks the cluster of a directory, which it creates if it is missing, against changes by
// other commands until unlock is called. If another command has the lock, it calls waits once and
// waits.
func Lock(ctx context.Context, dir string, waits func()) (unlock func(), err error) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		if err := os.MkdirAll(dir, 0o755); err != nil && !removedMeanwhile(err) {
			return nil, err
		}
		f, err := os.Open(dir)
		if errors.Is(err, os.ErrNotExist) {
			continue // another command has just removed it
		}
		if err != nil {
			return nil, err
		}
		if err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err == nil && isAt(f, dir) {
			return func() {
				if isAt(f, dir) { // otherwise it belongs to the next command
					_ = os.Remove(dir) // fails if it is not empty
				}
				f.Close()
			}, nil
		}
		f.Close()
		if err != nil && !errors.Is(err, unix.EWOULDBLOCK) {
			return nil, err
		}
		if err != nil && waits != nil {
			waits()
			waits = nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// removedMeanwhile reports whether os.MkdirAll has failed because another command created the directory and removed it
// again. A dangling symbolic link causes the same error.
func removedMeanwhile(err error) bool {
	var failed *os.PathError
	if !errors.Is(err, os.ErrExist) || !errors.As(err, &failed) {
		return false
	}
	_, notLink := os.Readlink(failed.Path)
	return notLink != nil
}

// isAt reports whether a path still refers to an open file.
func isAt(f *os.File, path string) bool {
	opened, err := f.Stat()
	if err != nil {
		return false
	}
	now, err := os.Stat(path)
	return err == nil && os.SameFile(opened, now)
}
