package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/tarfile"
)

// piece is how much of a file is copied between two calls of step.
const piece = 16 << 20

// copyTree copies a directory to a new one with owners, modes, times, extended attributes, hard and
// symbolic links, and holes in files. If the file system supports it, both share the content until
// one is changed. Sockets are omitted, since no process listens on a copy.
func copyTree(from, to string, step stepFunc) error {
	src, err := openTop(from)
	if err != nil {
		return err
	}
	defer src.Close()
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	return copyInto(src, to, step)
}

// copyInto copies the content and attributes of a directory to an existing one that has no files.
func copyInto(src *os.File, to string, step stepFunc) error {
	dst, err := os.Open(to)
	if err != nil {
		return err
	}
	defer dst.Close()
	c := copier{step: step, top: dst, links: map[inode]string{}}
	if c.creator, err = newCreator(dst); err != nil {
		return err
	}
	if err := errors.Join(c.directory(src, dst), c.admitOwners(dst)); err != nil {
		return err
	}
	return unix.Syncfs(int(dst.Fd())) // a reported snapshot survives a power failure
}

type copier struct {
	creator
	step  stepFunc
	top   *os.File
	links map[inode]string // paths of the copies of files with several names, below top
}

func (c *copier) directory(src, dst *os.File) error {
	if err := c.admitOwners(dst); err != nil {
		return err
	}
	err := eachEntry(src, c.step, func(name string, s *unix.Stat_t) error {
		if err := c.as(int(s.Uid), int(s.Gid), func() error { return c.entry(src, dst, name, s) }); err != nil {
			return fmt.Errorf("cannot copy %s/%s: %w", src.Name(), name, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	var s unix.Stat_t
	if err := unix.Fstat(int(src.Fd()), &s); err != nil {
		return err
	}
	return copyAttributes(src, dst, &s)
}

func (c *copier) entry(src, dst *os.File, name string, s *unix.Stat_t) error {
	kind := s.Mode & unix.S_IFMT
	if kind != unix.S_IFDIR && s.Nlink > 1 {
		i := inode{s.Dev, s.Ino}
		if first, ok := c.links[i]; ok {
			return unix.Linkat(int(c.top.Fd()), first, int(dst.Fd()), name, 0)
		}
		c.links[i] = "." + strings.TrimPrefix(dst.Name(), c.top.Name()) + "/" + name
	}
	switch kind {
	case unix.S_IFDIR:
		if err := unix.Mkdirat(int(dst.Fd()), name, 0o700); err != nil && !errors.Is(err, fs.ErrExist) { // a mount point exists
			return err
		}
		return c.both(src, dst, name, unix.O_DIRECTORY, unix.O_DIRECTORY, c.directory)
	case unix.S_IFREG:
		return c.both(src, dst, name, 0, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL, func(from, to *os.File) error {
			if err := c.content(from, to, s.Size, s.Blocks*512); err != nil {
				return err
			}
			return copyAttributes(from, to, s)
		})
	case unix.S_IFSOCK:
		delete(c.links, inode{s.Dev, s.Ino})
		return nil
	case unix.S_IFLNK:
		var target string
		if err := c.as(0, 0, func() (err error) { target, err = readLink(src, name, s.Size); return err }); err != nil {
			return err
		}
		if err := unix.Symlinkat(target, int(dst.Fd()), name); err != nil {
			return err
		}
	default: // pipes and devices
		if err := unix.Mknodat(int(dst.Fd()), name, s.Mode, int(s.Rdev)); err != nil { //nolint:gosec // numbers of devices are small
			return err
		}
	}
	if err := unix.Fchownat(int(dst.Fd()), name, int(s.Uid), int(s.Gid), unix.AT_SYMLINK_NOFOLLOW); err != nil && !denied(int(dst.Fd()), err) {
		return err
	}
	if kind != unix.S_IFLNK {
		if err := unix.Fchmodat(int(dst.Fd()), name, s.Mode&0o7777, 0); err != nil {
			return err
		}
	}
	return unix.UtimesNanoAt(int(dst.Fd()), name, []unix.Timespec{s.Atim, s.Mtim}, unix.AT_SYMLINK_NOFOLLOW)
}

// both opens an entry in two directories.
func (c *copier) both(src, dst *os.File, name string, read, write int, f func(from, to *os.File) error) error {
	var from *os.File // its owner may have no access to src
	if err := c.as(0, 0, func() (err error) { from, err = openIn(src, name, read); return err }); err != nil {
		return err
	}
	defer from.Close()
	to, err := openIn(dst, name, write)
	if err != nil {
		return err
	}
	err = f(from, to)
	if closed := to.Close(); err == nil {
		err = closed // network storage reports a full disk here
	}
	return err
}

// content copies a file and keeps its holes.
func (c *copier) content(from, to *os.File, size, allocated int64) error {
	if size == 0 || unix.IoctlFileClone(int(to.Fd()), int(from.Fd())) == nil {
		return nil
	}
	if err := to.Truncate(size); err != nil {
		return err
	}
	extents, out := extentsOf(from, size), io.Writer(to)
	if allocated < size && len(extents) == 1 && extents[0].Length == size { // NFS before 4.2 does not show where holes are
		out = holeWriter{to}
	}
	for _, x := range extents {
		for at, end := x.Offset, x.Offset+x.Length; at < end; {
			if err := c.step(); err != nil {
				return err
			}
			if _, err := from.Seek(at, io.SeekStart); err != nil {
				return err
			}
			if _, err := to.Seek(at, io.SeekStart); err != nil {
				return err
			}
			n, err := io.CopyN(out, from, min(piece, end-at))
			if at += n; errors.Is(err, io.EOF) {
				return to.Truncate(at) // it was truncated meanwhile
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// holeWriter skips blocks of zeros. Its file already has its final size.
type holeWriter struct{ file *os.File }

func (w holeWriter) Write(b []byte) (n int, err error) {
	for block := range slices.Chunk(b, holeSize) {
		if bytes.Equal(block, hole[:len(block)]) {
			_, err = w.file.Seek(int64(len(block)), io.SeekCurrent)
		} else {
			_, err = w.file.Write(block)
		}
		if err != nil {
			return n, err
		}
		n += len(block)
	}
	return n, nil
}

// extentsOf returns the parts of a file that are no holes.
func extentsOf(f *os.File, size int64) (extents []tarfile.Extent) {
	for at := int64(0); at < size; {
		begin, err := unix.Seek(int(f.Fd()), at, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) || err == nil && begin >= size {
			break // the rest is a hole
		}
		end := size
		if err != nil { // the file system does not support finding holes
			begin = at
		} else if hole, err := unix.Seek(int(f.Fd()), begin, unix.SEEK_HOLE); err == nil && hole > begin {
			end = min(hole, size)
		}
		extents, at = append(extents, tarfile.Extent{Offset: begin, Length: end - begin}), end
	}
	return extents
}

func readLink(dir *os.File, name string, size int64) (string, error) {
	b := make([]byte, max(size+1, unix.PathMax))
	var n int
	err := retryAsOwner(dir, "", func() (err error) {
		n, err = unix.Readlinkat(int(dir.Fd()), name, b)
		return err
	})
	if err != nil {
		return "", err
	}
	return string(b[:n]), nil
}

// copyAttributes sets the owner, mode, attributes and times of a copy. The mode comes after the owner, whose
// change clears mode bits; the times come last.
func copyAttributes(from, to *os.File, s *unix.Stat_t) error {
	if err := setOwner(to, int(s.Uid), int(s.Gid)); err != nil {
		return err
	}
	if err := unix.Fchmod(int(to.Fd()), s.Mode&0o7777); err != nil {
		return err
	}
	attributes, err := readAttributes(from)
	if err != nil {
		return err
	}
	if err := writeAttributes(to, attributes); err != nil {
		return err
	}
	return setTimes(to, s.Atim, s.Mtim)
}

func setTimes(f *os.File, accessed, modified unix.Timespec) error {
	times := []unix.Timespec{accessed, modified}
	return unix.UtimesNanoAt(unix.AT_FDCWD, fmt.Sprintf("/proc/self/fd/%d", f.Fd()), times, 0)
}

// removeTree removes a directory with its content, without following links. A missing directory is
// no error.
func removeTree(dir string, step stepFunc) error {
	top, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer top.Close()
	if err := emptyDirectory(top, step); err != nil {
		return err
	}
	if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// emptyDirectory removes the content of a directory. The directories at the relative paths in keep are only emptied.
func emptyDirectory(dir *os.File, step stepFunc, keep ...string) error {
	for {
		removed := 0 // file systems may omit entries of a directory that is being changed
		if _, err := dir.Seek(0, io.SeekStart); err != nil {
			return err
		}
		err := eachEntry(dir, step, func(name string, s *unix.Stat_t) error {
			flags := 0
			if s.Mode&unix.S_IFMT == unix.S_IFDIR {
				flags = unix.AT_REMOVEDIR
				sub, err := openIn(dir, name, unix.O_DIRECTORY)
				if err != nil {
					return err
				}
				var inner []string
				for _, path := range keep {
					if first, rest, _ := strings.Cut(path, "/"); first == name {
						inner = append(inner, rest)
					}
				}
				err = emptyDirectory(sub, step, inner...)
				sub.Close()
				if err != nil || len(inner) > 0 {
					return err
				}
			}
			removed++
			unlink := func() error { return unix.Unlinkat(int(dir.Fd()), name, flags) }
			if err := retryAsOwner(dir, name, unlink); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return &fs.PathError{Op: "remove", Path: dir.Name() + "/" + name, Err: err}
			}
			return nil
		})
		if err != nil || removed == 0 {
			return err
		}
	}
}
