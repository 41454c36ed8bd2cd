package storage

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// regroupBatch is how many entries of a directory are in memory at a time.
const regroupBatch = 1024

// ChangeGroup lets a group read and write everything in a directory. Unless always is set, it does nothing if the directory
// itself is right. That is changed last, so an interrupted call is repeated in full. ChangeGroup returns when ctx ends, although
// the kernel may go on waiting for network storage. Containers have written the files, so it follows no link out of the volume.
func (s *Storage) ChangeGroup(ctx context.Context, dir string, group int, always bool) error {
	done := make(chan error, 1)
	go func() { done <- regroupVolume(ctx, dir, group, always) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func regroupVolume(ctx context.Context, dir string, group int, always bool) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return unlessHarmless(err)
	}
	defer root.Close()
	top, err := root.Open(".")
	if err != nil {
		return unlessHarmless(err)
	}
	defer top.Close()
	if empty, err := IsEmpty(ctx, top); err != nil || empty {
		return unlessHarmless(err) // the runtime prepares an empty volume
	}
	if info, err := top.Stat(); err != nil || !always && hasGroup(info, group) {
		return err
	}
	return unlessHarmless(regroup(ctx, root, ".", group))
}

// unlessHarmless ignores files that another pod has removed, and those that an NFS server does not let root change.
func unlessHarmless(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// modeForGroup leaves out setuid and setgid for files, as a change of their group does.
func modeForGroup(info fs.FileInfo) fs.FileMode {
	if info.IsDir() {
		return info.Mode() | 0o770 | fs.ModeSetgid
	}
	return info.Mode()&^(fs.ModeSetuid|fs.ModeSetgid) | 0o660
}

func hasGroup(info fs.FileInfo, group int) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Gid) == group && info.Mode() == modeForGroup(info)
}

// regroup changes one entry of a directory, after everything below it.
func regroup(ctx context.Context, parent *os.Root, name string, group int) error {
	info, err := parent.Lstat(name)
	if err == nil && info.IsDir() {
		err = regroupEntries(ctx, parent, name, group)
	}
	if err != nil || info.Mode()&(fs.ModeSymlink|fs.ModeDevice) != 0 || hasGroup(info, group) {
		return err
	}
	if err := parent.Lchown(name, -1, group); err != nil {
		return err
	}
	return parent.Chmod(name, modeForGroup(info))
}

func regroupEntries(ctx context.Context, parent *os.Root, name string, group int) error {
	root, err := parent.OpenRoot(name)
	if err != nil {
		return err
	}
	defer root.Close()
	dir, err := root.Open(".")
	if err != nil {
		return err
	}
	defer dir.Close()
	for ctx.Err() == nil {
		names, err := dir.Readdirnames(regroupBatch)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := unlessHarmless(regroup(ctx, root, name, group)); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}
