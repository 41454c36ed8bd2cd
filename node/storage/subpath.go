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

// ErrLeavesVolume means that a symbolic link on a path leads out of the volume.
var ErrLeavesVolume = errors.New("a symbolic link is absolute or leads out of the volume")

// mostLinks is the limit for symbolic links in a path; the kernel has the same.
const mostLinks = 40

// Creation says how OpenSubpath creates what is missing.
type Creation struct {
	Parents Access // of the directories on the way
	Last    Access // of the last element, if it is a directory
	File    bool   // the last element is an empty file
}

// OpenSubpath opens a relative path in a volume with O_PATH. It follows symbolic links only inside the
// volume, also while containers change them. It creates missing elements unless create is nil.
//
// It opens one element at a time, because on NFS each may be accessible only to its own owner.
func OpenSubpath(volume, subpath string, create *Creation) (*os.File, error) {
	top, err := os.OpenFile(volume, unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	way := []*os.File{top} // from the top to the current element
	defer func() {
		for _, f := range way {
			f.Close()
		}
	}()
	for rest, links := elements(subpath), 0; len(rest) > 0; {
		dir, name := way[len(way)-1], rest[0]
		if rest = rest[1:]; name == ".." {
			if dir == top {
				return nil, ErrLeavesVolume
			}
			dir.Close()
			way = way[:len(way)-1]
			continue
		}
		f, err := openIn(dir, name, unix.O_PATH)
		if errors.Is(err, fs.ErrNotExist) && create != nil {
			if err = create.make(dir, name, len(rest) == 0); err == nil || errors.Is(err, fs.ErrExist) {
				f, err = openIn(dir, name, unix.O_PATH)
			}
		}
		if err != nil {
			return nil, err
		}
		is, err := f.Stat()
		if err == nil && is.Mode()&fs.ModeSymlink == 0 {
			way = append(way, f)
			continue
		}
		f.Close()
		if err != nil {
			return nil, err
		}
		target, err := readLink(dir, name, is.Size())
		switch links++; {
		case err != nil:
			return nil, err
		case strings.HasPrefix(target, "/"):
			return nil, ErrLeavesVolume
		case links > mostLinks:
			return nil, unix.ELOOP
		}
		rest = append(elements(target), rest...)
	}
	last := way[len(way)-1]
	way = way[:len(way)-1]
	return last, nil
}

func elements(path string) []string {
	return slices.DeleteFunc(strings.Split(path, "/"), func(name string) bool { return name == "" || name == "." })
}

// make creates one element of a path.
func (c *Creation) make(dir *os.File, name string, last bool) error {
	fd, a := int(dir.Fd()), c.Parents
	create := func() error { return unix.Mkdirat(fd, name, 0o700) }
	if last {
		a = c.Last
	}
	file := last && c.File
	if file {
		create = func() error { return unix.Mknodat(fd, name, unix.S_IFREG|0o444, 0) }
	}
	// An NFS server may not let root give a directory away, but its future owner can create it.
	if !isNFS(fd) || actAs(a.UID, a.GID, create) != nil {
		if err := retryAsOwner(dir, "", create); err != nil {
			return fmt.Errorf("cannot create %s/%s: %w", dir.Name(), name, err)
		}
	}
	if file {
		return nil
	}
	made, err := openIn(dir, name, unix.O_PATH|unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer made.Close()
	return a.Apply(made)
}
