package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// A backup program has to run as root for the sake of its store, but an NFS server with root_squash does not let root
// read private files. An overlay file system reads its layers in the name of the user who has mounted it. The program
// therefore gets a read-only overlay of the volume that was mounted as the owner of those files. Where another user
// has private files, that part of a second overlay is mounted on top.

// mostPrivateParts limits the number of those mounts.
const mostPrivateParts = 1000

type owner struct{ uid, gid uint32 }

// mayRead reports whether the mode of a file or directory lets the user read it.
func (o owner) mayRead(s *unix.Stat_t) bool {
	need := uint32(0o4)
	if s.Mode&unix.S_IFMT == unix.S_IFDIR {
		need = 0o5
	}
	if s.Gid == o.gid {
		need <<= 3
	}
	return s.Uid == o.uid || s.Mode&need == need
}

// privatePart is a file or directory that has to be read as its owner.
type privatePart struct {
	path  string // within the volume, with a leading slash; empty for the whole volume
	owner owner
}

// findPrivate returns the parts of a directory with parents first, beginning with the whole. It returns none if root
// can read all files.
func findPrivate(dir string, step stepFunc) ([]privatePart, error) {
	first, found, err := findDenied(dir, step)
	if err != nil || !found {
		return nil, err
	}
	top, err := openTop(dir)
	if err != nil {
		return nil, err
	}
	defer top.Close()
	parts := []privatePart{{owner: first}}
	parents := slices.Clone(parts) // the parts that contain the current entry
	err = walkTree(top, step, func(in *os.File, name string, s *unix.Stat_t) error {
		path := strings.TrimPrefix(in.Name(), top.Name()) + "/" + name
		parents = slices.DeleteFunc(parents, func(p privatePart) bool { return !strings.HasPrefix(path, p.path+"/") })
		if !hasContent(s) || parents[len(parents)-1].owner.mayRead(s) {
			return nil
		}
		if len(parts) > mostPrivateParts {
			return fmt.Errorf("it has private files of different users in more than %d places; give each user a private directory, or export it with no_root_squash", mostPrivateParts)
		}
		part := privatePart{path, owner{s.Uid, s.Gid}}
		parts, parents = append(parts, part), append(parents, part)
		return nil
	})
	return parts, err
}

// hasContent reports whether a backup program opens an entry.
func hasContent(s *unix.Stat_t) bool {
	return s.Mode&unix.S_IFMT == unix.S_IFDIR || s.Mode&unix.S_IFMT == unix.S_IFREG
}

// findDenied returns the owner of the first file in a directory that an NFS server does not let root read.
func findDenied(dir string, step stepFunc) (first owner, found bool, err error) {
	top, err := openTop(dir)
	if err != nil {
		return first, false, err
	}
	defer top.Close()
	var is unix.Stat_t
	if err := unix.Fstat(int(top.Fd()), &is); err != nil || !isNFS(int(top.Fd())) {
		return first, false, err
	}
	try := func(in *os.File, name string, s *unix.Stat_t) error {
		if hasContent(s) && errors.Is(unix.Faccessat(int(in.Fd()), name, unix.R_OK, 0), os.ErrPermission) {
			first = owner{s.Uid, s.Gid}
			return fs.SkipAll
		}
		return nil
	}
	if err = try(top, ".", &is); err == nil {
		err = walkTree(top, step, try)
	}
	if errors.Is(err, fs.SkipAll) {
		return first, true, nil
	}
	return first, false, err
}

// mountAsOwners mounts the parts of a directory. The overlays are kept in a tmpfs at the same mount point, which the
// first part hides, so that unmounting the point removes everything.
func mountAsOwners(dir, point string, parts []privatePart, step stepFunc) error {
	if below, err := mountsBelow(dir); err != nil {
		return err
	} else if len(below) > 0 { // an overlay would omit its files
		return fmt.Errorf("it has both private files on NFS and a mount at %s; unmount that, or export it with no_root_squash", below[0])
	}
	if err := unix.Mount("tmpfs", point, "tmpfs", 0, "mode=0755"); err != nil {
		return err
	}
	if err := errors.Join(makePrivate(point), os.Mkdir(point+"/empty", 0o755), os.Chmod(point+"/empty", 0o755)); err != nil {
		return err
	}
	// The owners cannot search the directories above these two.
	work, err := os.Open(point)
	if err != nil {
		return err
	}
	defer work.Close()
	data, err := openTop(dir)
	if err != nil {
		return err
	}
	defer data.Close()
	layers := "xino=off,lowerdir=" + PathOf(data) + ":" + PathOf(work) + "/empty" // an overlay needs two
	for _, part := range parts {
		view := fmt.Sprintf("%s/%d.%d", PathOf(work), part.owner.uid, part.owner.gid)
		err := os.Mkdir(view, 0o755)
		if err == nil {
			err = actAs(int(part.owner.uid), int(part.owner.gid), func() error { return unix.Mount("overlay", view, "overlay", unix.MS_RDONLY|guarded, layers) })
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("an overlay for the user %d: %w", part.owner.uid, err)
		}
		err = unix.Mount(view+part.path, point+part.path, "", unix.MS_BIND, "")
		if err != nil && (part.path == "" || !errors.Is(err, fs.ErrNotExist)) { // pods delete files during the early pass
			return fmt.Errorf("the user %d cannot reach %s: %w", part.owner.uid, dir+part.path, err)
		}
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
