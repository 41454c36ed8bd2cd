package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// An empty directory is filled in place, because other containers may have mounted it. The lock file
// exists from the first step to the last. The files are copied into fillPartial, which is renamed to
// fillComplete once it is on disk, and are then moved up. After a crash, the next holder of the lock
// discards a partial copy, or finishes the move of a complete one.
const (
	fillLock     = ".berth-fill"
	fillPartial  = ".berth-fill.partial"
	fillComplete = ".berth-fill.complete"
)

// The wait for the lock is bounded, since a container can hold it, too.
const (
	fillPatience = 10 * time.Minute
	fillPoll     = 20 * time.Millisecond
)

// IsEmpty reports whether a directory of a volume is empty. It first waits for a Fill that is in
// progress, and cleans up after one that was interrupted. Otherwise it changes nothing.
func IsEmpty(ctx context.Context, dir *os.File) (empty bool, err error) {
	if empty, err = hasOnly(dir); err != nil || empty {
		return empty, err
	}
	if !hasEntry(dir, fillLock) {
		return hasOnly(dir) // the entry may have been a lock that is gone now
	}
	err = withFillLock(ctx, dir, func() error {
		empty, err = hasOnly(dir, fillLock)
		return err
	})
	return empty, err
}

// Fill copies the content of from into a directory of a volume, if that is empty, and gives the
// directory an owner and mode. Of several calls at once, also on different nodes, one copies and the
// others wait for it.
func Fill(ctx context.Context, dir, from *os.File, a Access) error {
	if nothing, err := hasOnly(from); err != nil {
		return err
	} else if nothing { // without a lock file, at which a database that is starting would refuse to initialize
		return a.Apply(dir)
	}
	return withFillLock(ctx, dir, func() error {
		if empty, err := hasOnly(dir, fillLock); err != nil || !empty {
			return err
		}
		if err := copyForFill(ctx, dir, from, a); err != nil {
			return errors.Join(err, discard(dir, fillPartial))
		}
		return finishFill(dir)
	})
}

// copyForFill creates fillComplete, and sets the attributes of the directory itself.
func copyForFill(ctx context.Context, dir, from *os.File, a Access) error {
	src, err := openIn(from, ".", unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer src.Close()
	top, err := openIn(dir, ".", unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer top.Close()
	fd := int(top.Fd())
	if err := retryAsOwner(top, "", func() error { return unix.Mkdirat(fd, fillPartial, 0o700) }); err != nil {
		return os.NewSyscallError("mkdir", err)
	}
	partial, err := openIn(top, fillPartial, unix.O_PATH|unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer partial.Close()
	if err := retryAsOwner(partial, "", func() error { return copyInto(src, PathOf(partial), ctx.Err) }); err != nil {
		return err
	}
	attributes, err := readAttributes(src)
	if err != nil {
		return err
	}
	if err := errors.Join(writeAttributes(top, attributes), a.Apply(top), ctx.Err()); err != nil {
		return err
	}
	if err := retryAsOwner(top, fillPartial, func() error { return unix.Renameat(fd, fillPartial, fd, fillComplete) }); err != nil {
		return os.NewSyscallError("rename", err)
	}
	return top.Sync()
}

// finishFill discards a partial copy, and moves the entries of a complete one into place.
func finishFill(dir *os.File) error {
	if err := discard(dir, fillPartial); err != nil {
		return err
	}
	if !hasEntry(dir, fillComplete) {
		return nil
	}
	top, err := openIn(dir, ".", unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer top.Close()
	complete, err := openIn(top, fillComplete, unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer complete.Close()
	if err := moveEntries(complete, top); err != nil {
		return err
	}
	return errors.Join(discard(top, fillComplete), top.Sync())
}

// moveEntries moves the entries of one directory into another. It keeps what a container has created
// there in the meantime, and merges directories.
func moveEntries(from, to *os.File) error {
	var names []string
	if err := retryAsOwner(from, "", func() (err error) { names, err = from.Readdirnames(0); return err }); err != nil {
		return err
	}
	for _, name := range names {
		var err error
		if hasEntry(to, name) {
			err = new(copier).both(from, to, name, unix.O_DIRECTORY, unix.O_DIRECTORY, moveEntries)
			if errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) {
				continue
			}
		} else {
			err = retryAsOwner(from, name, func() error { return unix.Renameat(int(from.Fd()), name, int(to.Fd()), name) })
		}
		if err != nil {
			return fmt.Errorf("cannot move %s into place: %w", name, err)
		}
	}
	return nil
}

// discard removes a directory with its content, if it exists.
func discard(dir *os.File, name string) error {
	sub, err := openIn(dir, name, unix.O_DIRECTORY)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer sub.Close()
	if err := emptyDirectory(sub, func() error { return nil }); err != nil {
		return err
	}
	return os.NewSyscallError("rmdir", retryAsOwner(dir, name, func() error { return unix.Unlinkat(int(dir.Fd()), name, unix.AT_REMOVEDIR) }))
}

// withFillLock calls f with the lock of a directory, after it has cleaned up an interrupted Fill. The
// lock file stays as long as a copy is left.
func withFillLock(ctx context.Context, dir *os.File, f func() error) error {
	lock, err := awaitFillLock(ctx, dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err = finishFill(dir); err == nil {
		err = f()
	}
	if hasEntry(dir, fillPartial) || hasEntry(dir, fillComplete) {
		return err
	}
	return errors.Join(err, os.NewSyscallError("unlink", retryAsOwner(dir, fillLock, func() error { return unix.Unlinkat(int(dir.Fd()), fillLock, 0) })))
}

func awaitFillLock(ctx context.Context, dir *os.File) (*os.File, error) {
	ctx, cancel := context.WithTimeout(ctx, fillPatience)
	defer cancel()
	for {
		lock, err := tryFillLock(dir)
		if !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.ESTALE) {
			return lock, err
		}
		select {
		case <-time.After(fillPoll):
		case <-ctx.Done():
			return nil, fmt.Errorf("another pod is still filling the volume: %w", ctx.Err())
		}
	}
}

// tryFillLock returns the locked file. The error is EWOULDBLOCK or ESTALE if another process has the
// lock, or has just removed the file. NFS passes locks on to the server only for regular files.
func tryFillLock(dir *os.File) (*os.File, error) {
	err := retryAsOwner(dir, "", func() error { return unix.Mknodat(int(dir.Fd()), fillLock, unix.S_IFREG|0o600, 0) })
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("cannot create %s/%s: %w", dir.Name(), fillLock, err)
	}
	entry, is, err := statLock(dir)
	if err != nil {
		return nil, err
	}
	defer entry.Close()
	if !is.Mode().IsRegular() { // opening a device that a container has created could affect the node
		return nil, fmt.Errorf("%s is not a regular file; remove it", entry.Name())
	}
	var lock *os.File
	if err := retryAsOwner(entry, "", func() (err error) { lock, err = os.OpenFile(PathOf(entry), os.O_RDWR, 0); return err }); err != nil {
		return nil, err
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		lock.Close()
		return nil, os.NewSyscallError("flock", err)
	}
	again, now, err := statLock(dir)
	if err == nil {
		if again.Close(); os.SameFile(is, now) {
			return lock, nil
		}
		err = unix.ESTALE
	}
	lock.Close()
	return nil, err
}

// statLock opens the lock file with O_PATH. The error is ESTALE if there is none.
func statLock(dir *os.File) (*os.File, fs.FileInfo, error) {
	f, err := openIn(dir, fillLock, unix.O_PATH)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, unix.ESTALE
	}
	if err != nil {
		return nil, nil, err
	}
	is, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return f, is, nil
}

// hasOnly reports whether a directory has no entries besides the named ones.
func hasOnly(dir *os.File, except ...string) (bool, error) {
	d, err := openIn(dir, ".", unix.O_DIRECTORY)
	if err != nil {
		return false, err
	}
	defer d.Close()
	for {
		names, err := d.Readdirnames(1)
		switch {
		case errors.Is(err, io.EOF):
			return true, nil
		case err != nil:
			return false, err
		case slices.Contains(except, names[0]):
		case strings.HasPrefix(names[0], ".nfs") && isNFS(int(d.Fd())): // a deleted file that is still open, such as the lock
		default:
			return false, nil
		}
	}
}

func hasEntry(dir *os.File, name string) bool {
	var s unix.Stat_t
	return retryAsOwner(dir, "", func() error { return unix.Fstatat(int(dir.Fd()), name, &s, unix.AT_SYMLINK_NOFOLLOW) }) == nil
}

// PathOf returns a path by which this process reaches an open file, whatever happens to its name.
func PathOf(f *os.File) string { return "/proc/self/fd/" + strconv.Itoa(int(f.Fd())) }
