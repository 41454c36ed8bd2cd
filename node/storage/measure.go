package storage

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// usage is the space that files need.
type usage struct {
	size    object.Bytes // of a file with a file system
	used    object.Bytes
	written time.Time    // the latest change of a file; zero if there is no data
	onDisk  object.Bytes // if it differs from used, for files whose space is allocated completely
	// changing is the size of the files that were written within changingTime.
	changing object.Bytes
	// nested means that some directories are on other file systems, or are btrfs subvolumes of their own.
	nested bool
	// inodePercent is known only for a mounted file system.
	inodePercent int
}

// changingTime is how long a file counts as being written. A move has to compare such files during its pause.
const changingTime = time.Minute

// inode identifies a file that has several names.
type inode struct{ device, number uint64 }

// listed is how many entries of a directory are read in one step. Network storage may look up each one that it lists.
const listed = 32

// measureTree returns the space used by the files below a directory, counting files with several
// names once. A missing directory uses none, and files may be deleted meanwhile.
func measureTree(dir string, step stepFunc) (usage, error) {
	var u usage
	seen, recent := map[inode]bool{}, time.Now().Add(-changingTime)
	count := func(s *unix.Stat_t) {
		if s.Nlink > 1 && s.Mode&unix.S_IFMT != unix.S_IFDIR {
			i := inode{s.Dev, s.Ino}
			if seen[i] {
				return
			}
			seen[i] = true
		}
		u.used += object.Bytes(s.Blocks) * 512
		at := time.Unix(s.Mtim.Unix())
		if at.After(u.written) {
			u.written = at
		}
		if at.After(recent) {
			u.changing += object.Bytes(s.Blocks) * 512
		}
	}
	top, err := openTop(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return u, nil
	}
	if err != nil {
		return u, err
	}
	defer top.Close()
	is, err := top.Stat()
	if err != nil {
		return u, err
	}
	u.written = is.ModTime()
	device := is.Sys().(*syscall.Stat_t).Dev
	err = walkTree(top, step, func(_ *os.File, _ string, s *unix.Stat_t) error {
		count(s)
		u.nested = u.nested || s.Dev != device
		return nil
	})
	return u, err
}

// walkTree calls f for everything below a directory, parents first. Files may be deleted meanwhile.
func walkTree(dir *os.File, step stepFunc, f func(dir *os.File, name string, s *unix.Stat_t) error) error {
	return eachEntry(dir, step, func(name string, s *unix.Stat_t) error {
		if err := f(dir, name, s); err != nil || s.Mode&unix.S_IFMT != unix.S_IFDIR {
			return err
		}
		sub, err := openIn(dir, name, unix.O_DIRECTORY)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		defer sub.Close()
		return walkTree(sub, step, f)
	})
}

// eachEntry calls f for each entry of a directory, except those that are deleted meanwhile.
func eachEntry(dir *os.File, step stepFunc, f func(name string, s *unix.Stat_t) error) error {
	for {
		if err := step(); err != nil {
			return err
		}
		names, err := dir.Readdirnames(listed)
		for _, name := range names {
			if err := step(); err != nil { // on network storage, each entry costs a round trip
				return err
			}
			var s unix.Stat_t
			stat := func() error { return unix.Fstatat(int(dir.Fd()), name, &s, unix.AT_SYMLINK_NOFOLLOW) }
			if err := retryAsOwner(dir, "", stat); errors.Is(err, fs.ErrNotExist) {
				continue
			} else if err != nil {
				return &fs.PathError{Op: "stat", Path: dir.Name() + "/" + name, Err: err}
			}
			if err := f(name, &s); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// openIn opens an entry of a directory unless it is a symbolic link, since links created by pods
// must not lead out of their volume.
func openIn(dir *os.File, name string, flags int) (*os.File, error) {
	path := dir.Name() + "/" + name
	for {
		var fd int
		err := retryAsOwner(dir, name, func() (err error) {
			fd, err = unix.Openat(int(dir.Fd()), name, flags|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0o600)
			return err
		})
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return nil, &fs.PathError{Op: "open", Path: path, Err: err}
		}
		return os.NewFile(uintptr(fd), path), nil
	}
}

// blocks returns the disk space that a file uses.
func blocks(is fs.FileInfo) object.Bytes {
	if s, ok := is.Sys().(*syscall.Stat_t); ok {
		return object.Bytes(s.Blocks) * 512
	}
	return object.Bytes(is.Size())
}
