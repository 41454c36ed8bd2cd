package storage

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// Access is the owner and mode of a directory.
type Access struct {
	UID, GID int
	Mode     uint32 // in the form that chmod takes
}

// AccessOf returns the owner and mode that a directory has.
func AccessOf(dir *os.File) (Access, error) {
	var s unix.Stat_t
	if err := unix.Fstat(int(dir.Fd()), &s); err != nil {
		return Access{}, &fs.PathError{Op: "stat", Path: dir.Name(), Err: err}
	}
	return Access{UID: int(s.Uid), GID: int(s.Gid), Mode: s.Mode & 0o7777}, nil
}

// Unclaimed reports whether the directory of a volume still has the owner and mode with which it was
// created, so that only root can use it.
func Unclaimed(dir *os.File) bool {
	a, err := AccessOf(dir)
	return err == nil && a.Mode == 0o700 && (a.UID == 0 || isNFS(int(dir.Fd())))
}

// Apply sets the owner and mode of a directory. By default an NFS server does not let root give files
// away. The directory then gets only its group, and becomes writable for all users; only the pods of
// the volume mount it.
func (a Access) Apply(dir *os.File) error {
	d, err := openIn(dir, ".", unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer d.Close()
	return a.applyTo(d)
}

// applyTo is Apply for a directory or file that was opened without O_PATH.
func (a Access) applyTo(d *os.File) error {
	was, err := AccessOf(d)
	if err != nil {
		return err
	}
	if was.UID != a.UID || was.GID != a.GID {
		err = d.Chown(a.UID, a.GID)
	}
	chmod := func() error { return os.NewSyscallError("chmod "+d.Name(), unix.Fchmod(int(d.Fd()), a.Mode)) }
	if !errors.Is(err, unix.EPERM) {
		return errors.Join(err, retryAsOwner(d, "", chmod))
	}
	if was.UID != a.UID {
		a.Mode |= 0o777
	}
	return actAs(was.UID, a.GID, func() error { // an owner may choose a group that it belongs to
		_ = d.Chown(-1, a.GID) // a server that maps all users to one refuses this, too
		return chmod()
	})
}
