package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// backupSuffix ends the name of the mount point at which a backup program sees a volume.
const backupSuffix = ".backup"

// guarded are the flags of all mounts that a backup program sees. It runs as root and opens files by their paths, so a
// pod that replaced a directory by a link at the right moment could otherwise lead it to the files of the node.
const guarded = unix.MS_NOSYMFOLLOW | unix.MS_NODEV

// expose calls f with a guarded mount that shows everything in dir that pods see.
func (s *Storage) expose(ctx context.Context, v *object.VolumeSource, dir string, flags uintptr, step stepFunc, f func(ctx context.Context, dir string) error) (err error) {
	point := filepath.Join(s.mounts, v.ID+backupSuffix)
	if err := errors.Join(unmount(point), os.MkdirAll(point, 0o700)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unmount(point)) }()
	private, err := findPrivate(dir, step)
	if err != nil {
		return err
	}
	if len(private) > 0 {
		err = mountAsOwners(dir, point, private, step)
	} else {
		err = bindTree(dir, point, flags)
	}
	if err != nil {
		return fmt.Errorf("cannot mount %s: %w", dir, err)
	}
	return whileAnswering(dir, step, func() error { return f(ctx, point) })
}

// bindTree mounts a directory together with the mounts below it.
func bindTree(dir, point string, flags uintptr) error {
	if err := unix.Mount(dir, point, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return err
	}
	if err := makePrivate(point); err != nil {
		return err
	}
	below, err := mountsBelow(point)
	if err != nil {
		return err
	}
	for _, name := range slices.Insert(below, 0, ".") {
		if err := unix.Mount("", filepath.Join(point, name), "", unix.MS_BIND|unix.MS_REMOUNT|guarded|flags, ""); err != nil {
			return &fs.PathError{Op: "protect", Path: filepath.Join(dir, name), Err: err}
		}
	}
	return nil
}

// makePrivate keeps the kernel from unmounting the original mounts together with their copies below a mount point.
func makePrivate(point string) error {
	return os.NewSyscallError("mount --make-rprivate", unix.Mount("", point, "", unix.MS_PRIVATE|unix.MS_REC, ""))
}
