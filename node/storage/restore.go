package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// restoringDirectory has a mark for each volume whose files are being replaced in place. The mark names the snapshot
// with the previous data. As long as it exists, no pod, snapshot, backup or move uses the volume.
const restoringDirectory = ".restoring"

// previousData returns the snapshot with the data from before an unfinished restore, or "" if there is no such restore.
func (s *Storage) previousData(v *object.VolumeSource) (string, error) {
	name, err := os.ReadFile(s.markPath(restoringDirectory, v))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(name), err
}

// checkRestored returns an error if a restore has left the data incomplete.
func (s *Storage) checkRestored(v *object.VolumeSource) error {
	previous, err := s.previousData(v)
	if previous == "" {
		return err
	}
	return fmt.Errorf("%s, so the data is incomplete and its pods wait. To get the previous data back: berth volume restore VOLUME --from %s", object.RestoreUnfinished, previous)
}

// restore replaces the volume's data by that of a snapshot, and keeps the old data as another
// snapshot, which the task names.
func (s *Storage) restore(v *object.VolumeSource, p place, t *object.VolumeTask, step stepFunc) error {
	from, err := p.snapshotPath(t.Snapshot)
	if err != nil {
		return err
	}
	before := former + t.Asked.UTC().Format("20060102-150405.000")
	kept, keptErr := exists(filepath.Join(p.snapshots, before))
	below, mountsErr := mountsBelow(p.data)
	if err := errors.Join(keptErr, mountsErr); err != nil {
		return err
	}
	inPlace := p.fixed || len(below) > 0 || s.checkRestored(v) != nil // a rename would take the mounts along
	if kept && !inPlace {
		return nil // finishRestore has done the rest
	}
	if there, err := exists(from); err != nil || !there {
		return errors.Join(err, object.Errorf(object.CodeNotFound, object.Ref{}, "there is no snapshot %s", t.Snapshot))
	}
	if inPlace {
		return s.restoreInPlace(v, p, from, before, step)
	}
	return p.restoreByRename(from, filepath.Join(p.snapshots, before), t.Transient, step)
}

// restoreByRename exchanges the data for a complete copy of a snapshot, or for a transient snapshot itself. Data that
// is missing stays so until then, because pods would start on an empty directory.
func (p place) restoreByRename(from, before string, transient bool, step stepFunc) error {
	there, err := exists(p.data)
	if err != nil {
		return err
	}
	copied := filepath.Join(p.snapshots, ready)
	if transient {
		err = os.Rename(from, copied)
	} else {
		err = p.createAtomically(copied, func(made string) error { return copyData(from, made, step) })
	}
	if err != nil {
		return err
	}
	if !there {
		err = os.Mkdir(before, 0o700) // it shows a repeated task that the work is done
	} else if err := os.Rename(p.data, before); err != nil {
		return err
	}
	if err := errors.Join(err, p.finishRestore(), syncFile(filepath.Dir(p.data))); err != nil {
		return fmt.Errorf("%s, and the node completes it before a pod starts: %w", object.RestoreUnfinished, err)
	}
	return nil
}

// restoreInPlace replaces the files of a directory that cannot be renamed. If that fails, it puts the previous ones
// back. The mark stays unless one of the two succeeds.
func (s *Storage) restoreInPlace(v *object.VolumeSource, p place, from, before string, step stepFunc) error {
	previous, err := s.previousData(v)
	if err := errors.Join(err, checkReplaceable(p.data, step)); err != nil {
		return err
	}
	if previous == "" { // otherwise the present files are not worth a snapshot
		previous = before
		if err := p.createSnapshot(previous, step); err != nil {
			return err
		}
		if err := syncFile(p.snapshots); err != nil {
			return err
		}
		if err := s.writeMarkText(restoringDirectory, v, previous); err != nil {
			return err
		}
	}
	if err = replaceContent(p.data, from, step); err != nil {
		if step() != nil {
			return err // an interrupted task is repeated
		}
		if back := replaceContent(p.data, filepath.Join(p.snapshots, previous), step); back != nil {
			return fmt.Errorf("%w; the previous data could not be put back either: %w", err, back)
		}
	}
	return errors.Join(err, s.removeMark(restoringDirectory, v), syncFile(filepath.Join(s.own, restoringDirectory)))
}

// checkReplaceable returns an error if a directory has files that not even root can delete. They would stop both a
// restore and its way back.
func checkReplaceable(dir string, step stepFunc) error {
	top, err := openTop(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("its data is missing: %s does not exist. Mount or create that directory, and run the restore again", dir)
	} else if err != nil {
		return err
	}
	defer top.Close()
	check := func(dir *os.File, name string, s *unix.Stat_t) error {
		var x unix.Statx_t
		_ = unix.Statx(int(dir.Fd()), name, unix.AT_SYMLINK_NOFOLLOW, 0, &x) // without an answer, the restore finds out
		switch path, isDir := filepath.Join(dir.Name(), name), s.Mode&unix.S_IFMT == unix.S_IFDIR; {
		case x.Attributes&(unix.STATX_ATTR_IMMUTABLE|unix.STATX_ATTR_APPEND) != 0:
			return fmt.Errorf("%s cannot be replaced, because it is immutable or append-only; change that with chattr", path)
		case !isDir && x.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0:
			return fmt.Errorf("%s cannot be replaced, because another file is mounted there; unmount it", path)
		case isDir && errors.Is(unix.Faccessat(int(dir.Fd()), name, unix.W_OK, 0), unix.EROFS):
			return fmt.Errorf("%s cannot be replaced, because it is mounted read-only; unmount it, or make it writable", path)
		}
		return nil
	}
	if err := check(top, ".", &unix.Stat_t{Mode: unix.S_IFDIR}); err != nil {
		return err
	}
	return walkTree(top, step, check)
}

// replaceContent replaces the content of a directory by that of another one. The file systems that are mounted below
// it stay in their places, and get their part of the content.
func replaceContent(dir, from string, step stepFunc) error {
	below, err := mountsBelow(dir)
	if err != nil {
		return err
	}
	src, err := openTop(from)
	if err != nil {
		return err
	}
	defer src.Close()
	d, err := openTop(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	was, err := AccessOf(d)
	if err != nil {
		return err
	}
	if err := emptyDirectory(d, step, below...); err != nil {
		return err
	}
	if was.UID == 0 || !isNFS(int(d.Fd())) {
		return copyInto(src, dir, step)
	}
	// Only the owner may open the directory to the owners of its entries, and an imported one must not stay open.
	return actAs(was.UID, was.GID, func() error {
		return errors.Join(copyInto(src, PathOf(d), step), os.NewSyscallError("chmod", unix.Fchmod(int(d.Fd()), was.Mode)))
	})
}
