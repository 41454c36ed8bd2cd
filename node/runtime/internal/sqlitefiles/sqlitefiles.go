// Package sqlitefiles finds the SQLite databases that a container has written. The container controls the files while
// they are searched, so the search is bounded, follows no link, and opens only directories and regular files.
package sqlitefiles

import (
	"io"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	mostEntries      = 20_000
	mostPerDirectory = 2_000 // so that one large cache does not hide the other directories
	mostResults      = 8
	longestPath      = 512

	header       = "SQLite format 3\x00"
	smallestPage = 512
)

// Find returns the sorted paths of databases below a directory that were modified after a time. The paths begin with a
// slash, which stands for that directory. It searches the upper levels first.
func Find(dir string, after time.Time) ([]string, error) {
	root, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	s := search{root: root, after: after, queue: []string{"/"}, budget: mostEntries}
	for ; len(s.queue) > 0 && s.budget > 0; s.queue = s.queue[1:] {
		s.visit(s.queue[0])
	}
	found := s.found[:min(len(s.found), mostResults)]
	slices.Sort(found)
	return found, nil
}

type search struct {
	root   *os.File
	after  time.Time
	queue  []string // of directories
	budget int      // of entries
	found  []string
}

// visit skips what it cannot read, because files come and go.
func (s *search) visit(dir string) {
	file, err := s.open(dir, unix.O_RDONLY|unix.O_DIRECTORY)
	if err != nil {
		return
	}
	defer file.Close()
	names, _ := file.Readdirnames(min(s.budget, mostPerDirectory))
	s.budget -= len(names)
	slices.Sort(names)
	for _, name := range names {
		switch full, info := path.Join(dir, name), stat(file, name); {
		case len(full) > longestPath:
		case info.Mode&unix.S_IFMT == unix.S_IFDIR:
			s.queue = append(s.queue, full)
		case info.Size == 0 || info.Size%smallestPage != 0:
		case !s.isWritten(info) && !s.isWritten(stat(file, name+"-wal")): // a commit may be only in the write-ahead log
		case s.hasHeader(full):
			s.found = append(s.found, strings.ToValidUTF8(full, "?"))
		}
	}
}

// stat returns the zero value for a missing file.
func stat(dir *os.File, name string) (info unix.Stat_t) {
	_ = unix.Fstatat(int(dir.Fd()), name, &info, unix.AT_SYMLINK_NOFOLLOW)
	return info
}

// isWritten is false for a file of the image that was only opened for writing, because overlayfs copies it with its time.
func (s *search) isWritten(info unix.Stat_t) bool {
	return info.Size > 0 && time.Unix(info.Mtim.Unix()).After(s.after)
}

func (s *search) hasHeader(name string) bool {
	handle, err := s.open(name, unix.O_PATH) // this has no effect on a pipe or a device
	if err != nil {
		return false
	}
	defer handle.Close()
	if info, err := handle.Stat(); err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := os.OpenFile("/proc/self/fd/"+strconv.Itoa(int(handle.Fd())), os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	start := make([]byte, len(header))
	_, err = io.ReadFull(file, start)
	return err == nil && string(start) == header
}

func (s *search) open(name string, flags uint64) (*os.File, error) {
	how := unix.OpenHow{Flags: flags | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_XDEV}
	fd, err := unix.Openat2(int(s.root.Fd()), name, &how)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}
