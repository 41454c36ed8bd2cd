package storage

import (
	"errors"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// By default an NFS server treats root as an anonymous user, but it trusts all other user IDs. There, files are
// read, created and removed in the name of their owners. The top directory of a volume stays the anonymous
// user's, who has to rename it, and is writable for everyone.

// actAs calls f with the file system IDs of a user. Calls can be nested.
func actAs(uid, gid int, f func() error) error {
	runtime.LockOSThread() // the IDs belong to the thread
	defer runtime.UnlockOSThread()
	formerGID, _ := unix.SetfsgidRetGid(gid) // these calls report no errors; a wrong ID makes f fail
	formerUID, _ := unix.SetfsuidRetUid(uid)
	defer func() {
		_, _ = unix.SetfsuidRetUid(formerUID)
		_, _ = unix.SetfsgidRetGid(formerGID)
	}()
	return f()
}

// denied reports whether an error is an NFS server's refusal of access.
func denied(fd int, err error) bool {
	return errors.Is(err, os.ErrPermission) && isNFS(fd)
}

func isNFS(fd int) bool {
	var s unix.Statfs_t
	return unix.Fstatfs(fd, &s) == nil && s.Type == unix.NFS_SUPER_MAGIC
}

// retryAsOwner calls op, which uses a file, or the entry of a directory if name is not empty. If an NFS server
// denies that, it tries again as the owner of the file, and then as the owner of the entry.
func retryAsOwner(f *os.File, name string, op func() error) error {
	fd, err := int(f.Fd()), op()
	var s unix.Stat_t
	if !denied(fd, err) || unix.Fstat(fd, &s) != nil {
		return err
	}
	return actAs(int(s.Uid), int(s.Gid), func() error {
		if err := op(); name == "" || !denied(fd, err) || unix.Fstatat(fd, name, &s, unix.AT_SYMLINK_NOFOLLOW) != nil {
			return err
		}
		return actAs(int(s.Uid), int(s.Gid), op)
	})
}

// openTop opens the top directory of a volume or snapshot. An imported one may be private to its owner.
func openTop(path string) (*os.File, error) {
	top, err := os.Open(path)
	if !errors.Is(err, os.ErrPermission) {
		return top, err
	}
	handle, err := os.OpenFile(path, unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	defer handle.Close()
	return openIn(handle, ".", unix.O_DIRECTORY)
}

// isSquashed reports whether an NFS server has given a directory that root has made to another user.
func isSquashed(dir string) bool {
	var fs unix.Statfs_t
	var is unix.Stat_t
	return unix.Statfs(dir, &fs) == nil && fs.Type == unix.NFS_SUPER_MAGIC && unix.Stat(dir, &is) == nil && is.Uid != 0
}

// creator fills a new directory tree.
type creator struct{ squashed bool }

// newCreator returns the creator for a directory that root has just made.
func newCreator(top *os.File) (creator, error) {
	var s unix.Stat_t
	if err := unix.Fstat(int(top.Fd()), &s); err != nil || s.Uid == 0 || !isNFS(int(top.Fd())) {
		return creator{}, err
	}
	c := creator{squashed: true}
	return c, c.admitOwners(top)
}

// as calls f, which creates or completes an entry that is to belong to a user.
func (c creator) as(uid, gid int, f func() error) error {
	if !c.squashed {
		return f()
	}
	return actAs(uid, gid, f)
}

// admitOwners lets the owners of a directory's entries create them, until it gets its own mode.
func (c creator) admitOwners(dir *os.File) error {
	if !c.squashed {
		return nil
	}
	return dir.Chmod(0o777)
}
