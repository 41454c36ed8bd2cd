package storage

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"unsafe"

	"github.com/berthdev/berth/cluster/object"
	"golang.org/x/sys/unix"
)

// On btrfs the data of a volume is a subvolume, which the kernel can copy instantly and
// consistently, also while it is being written to.

// Constants of the kernel's interface in linux/btrfs.h.
const (
	subvolumeCreate   = 0x5000940e // BTRFS_IOC_SUBVOL_CREATE
	subvolumeSnapshot = 0x50009401 // BTRFS_IOC_SNAP_CREATE
	subvolumeInode    = 256        // BTRFS_FIRST_FREE_OBJECTID: the inode of each subvolume's root directory
)

// subvolumeArgs is btrfs_ioctl_vol_args.
type subvolumeArgs struct {
	fd   int64
	name [4088]byte
}

// makeData creates an empty directory for data; on btrfs, a subvolume.
func makeData(path string) error {
	parent := filepath.Dir(path)
	var s unix.Statfs_t
	if err := unix.Statfs(parent, &s); err != nil || s.Type != unix.BTRFS_SUPER_MAGIC {
		return os.Mkdir(path, 0o700)
	}
	if err := subvolume(subvolumeCreate, path, nil); err != nil {
		return err
	}
	return os.Chmod(path, 0o700)
}

// copiesAtOnce reports whether the data in a directory can be copied while it is being written to.
func copiesAtOnce(dir string) bool {
	var fs unix.Statfs_t
	var is unix.Stat_t
	return unix.Statfs(dir, &fs) == nil && fs.Type == unix.BTRFS_SUPER_MAGIC && unix.Stat(dir, &is) == nil && is.Ino == subvolumeInode
}

// copiesAllAtOnce is copiesAtOnce for measured data. A snapshot of btrfs omits mounts and nested subvolumes.
func copiesAllAtOnce(dir string, u usage) bool {
	if u.nested || !copiesAtOnce(dir) {
		return false
	}
	below, err := mountsBelow(dir)
	return err == nil && len(below) == 0
}

// requireInstantCopy returns an error unless copyData is consistent while pods write to a directory.
func requireInstantCopy(dir string, step stepFunc) error {
	u, err := measureTree(dir, step)
	if err == nil && !copiesAllAtOnce(dir, u) {
		return errors.New("its file system cannot copy it while it is being written to")
	}
	return err
}

// SnapshotClasses returns the sorted names of the classes whose new volumes are subvolumes on this node.
func (s *Storage) SnapshotClasses(classes []*object.VolumeClass) (names []string) {
	for name, c := range specsOf(classes) {
		dir := s.own
		if c.Directory != nil {
			dir = cmp.Or(c.Directory.Path, dir)
		}
		var fs unix.Statfs_t
		if !c.Everywhere() && !c.Enforce && unix.Statfs(dir, &fs) == nil && fs.Type == unix.BTRFS_SUPER_MAGIC {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// copyData copies data to a new directory; a subvolume is copied as one.
func copyData(from, to string, step stepFunc) error {
	u, err := measureTree(from, step)
	if err != nil {
		return err
	}
	if !copiesAllAtOnce(from, u) {
		if err := requireRoom(filepath.Dir(to), u.used); err != nil {
			return err
		}
		return copyTree(from, to, step)
	}
	src, err := os.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	if err := subvolume(subvolumeSnapshot, to, src); err != nil {
		return err
	}
	return unix.Syncfs(int(src.Fd()))
}

// subvolume creates a subvolume at a path: an empty one, or a copy of another.
func subvolume(request uintptr, path string, of *os.File) error {
	parent, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer parent.Close()
	var args subvolumeArgs
	if of != nil {
		args.fd = int64(of.Fd())
	}
	if name := filepath.Base(path); copy(args.name[:len(args.name)-1], name) < len(name) {
		return fmt.Errorf("%s: %w", path, unix.ENAMETOOLONG)
	}
	if _, _, e := unix.Syscall(unix.SYS_IOCTL, parent.Fd(), request, uintptr(unsafe.Pointer(&args))); e != 0 {
		return &os.PathError{Op: "create subvolume", Path: path, Err: e}
	}
	return nil
}
