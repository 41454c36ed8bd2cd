package restic

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"golang.org/x/sys/unix"
)

// extract is like restore, and makes up for what restic loses. Version 0.14 fills all holes of sparse files, and
// later versions fill those near data. So the holes are punched afterwards, and files whose whole length the disk
// could not hold meanwhile are written by this process.
func (r Repository) extract(ctx context.Context, s Snapshot, dir string, progress func(object.Transfer)) (top string, err error) {
	var long, flags []string
	sparse := !s.dense && !s.Volume.IsZero()
	if sparse {
		if long, err = r.filesBeyond(ctx, s, max(s.Size, spareRoom(filepath.Dir(dir)))); err != nil {
			return "", err
		}
	}
	for _, name := range long {
		flags = append(flags, "--exclude=/"+escapePattern.Replace(name))
	}
	if top, err = r.restore(ctx, s, dir, progress, flags...); err != nil {
		return "", err
	}
	if sparse {
		if err := punchHolesBelow(ctx, dir); err != nil {
			return "", err
		}
	}
	root, err := os.OpenRoot(dir) // the paths come from the store, so they must not lead elsewhere
	if err != nil {
		return "", err
	}
	defer root.Close()
	if err := r.streamFiles(ctx, s, root, long); errors.Is(err, unix.ENOSPC) {
		return "", errNoRoom(s, dir)
	} else if err != nil {
		return "", err
	}
	for _, l := range s.links {
		if err := repairLink(root, filepath.Join(top, l.path), l.target); err != nil {
			return "", err
		}
	}
	return top, nil
}

var escapePattern = strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`)

// repairLink gives a restored symbolic link its target, and keeps its owner and times.
func repairLink(root *os.Root, name, target string) error {
	info, err := root.Lstat(name)
	if err != nil || info.Mode().Type() != fs.ModeSymlink {
		return nil // it was replaced during the backup
	}
	if restored, err := root.Readlink(name); err != nil || restored == target {
		return err
	}
	s := info.Sys().(*syscall.Stat_t)
	return inParent(root, name, func(parent *os.File) error {
		times := []unix.Timespec{unix.Timespec(s.Atim), unix.Timespec(s.Mtim)}
		return errors.Join(root.Remove(name), root.Symlink(target, name), root.Lchown(name, int(s.Uid), int(s.Gid)),
			unix.UtimesNanoAt(int(parent.Fd()), filepath.Base(name), times, unix.AT_SYMLINK_NOFOLLOW))
	})
}

// inParent calls change with the directory of a file, and then puts back that directory's modification time.
func inParent(root *os.Root, name string, change func(parent *os.File) error) error {
	parent, err := root.OpenFile(filepath.Dir(name), os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer parent.Close()
	before, err := parent.Stat()
	if err != nil {
		return err
	}
	if err := change(parent); err != nil {
		return err
	}
	return root.Chtimes(filepath.Dir(name), time.Time{}, before.ModTime())
}
