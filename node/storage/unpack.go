package storage

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/tarfile"
)

// unpack extracts an archive to a new directory, and fails unless it is complete. If the archive has no
// entry for the directory itself, it gets the owner and mode of the directory like.
func unpack(archive io.Reader, dir, like string, step stepFunc) error {
	if err := makeData(dir); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	made, err := root.Open(".")
	if err != nil {
		return err
	}
	defer made.Close()
	u := &unpacker{root: root, step: step, buffer: make([]byte, 1<<20)}
	if u.creator, err = newCreator(made); err != nil {
		return err
	}
	top := &tar.Header{Name: ".", Mode: 0o755, ModTime: time.Now()}
	var s unix.Stat_t
	if unix.Stat(like, &s) == nil {
		top.Uid, top.Gid, top.Mode = int(s.Uid), int(s.Gid), int64(s.Mode&0o7777)
	}
	t := tarfile.NewReader(archive)
	for {
		if err := step(); err != nil {
			return err
		}
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			if !slices.ContainsFunc(u.directories, func(h *tar.Header) bool { return path.Clean(h.Name) == "." }) {
				u.directories = slices.Insert(u.directories, 0, top)
			}
			return u.finish(made)
		}
		if err != nil {
			return object.Errorf(object.CodeInvalid, object.Ref{}, "cannot read the archive: %w", err)
		}
		if err := u.as(h.Uid, h.Gid, func() error { return u.add(h, t) }); err != nil {
			return fmt.Errorf("entry %q of the archive: %w", h.Name, err)
		}
	}
}

type unpacker struct {
	creator
	root        *os.Root
	step        stepFunc
	directories []*tar.Header
	buffer      []byte
}

// holeSize is the length of the zeros that become a hole: a block of most file systems.
const holeSize = 4096

var hole [holeSize]byte

// writeContent writes a file, with holes for blocks of zeros.
func (u *unpacker) writeContent(f *os.File, content io.Reader) error {
	for at := int64(0); ; {
		if err := u.step(); err != nil {
			return err
		}
		n, err := io.ReadFull(content, u.buffer)
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) { // package tarfile has other errors for a cut
			return object.Errorf(object.CodeInvalid, object.Ref{}, "cannot read the archive: %w", err)
		}
		if err := u.writeData(f, u.buffer[:n], at); err != nil {
			return err
		}
		if at += int64(n); n < len(u.buffer) {
			return f.Truncate(at)
		}
	}
}

// writeData writes the runs of blocks that are not zeros.
func (u *unpacker) writeData(f *os.File, b []byte, at int64) error {
	isHole := func(i int) bool { block := b[i:min(i+holeSize, len(b))]; return bytes.Equal(block, hole[:len(block)]) }
	for from := 0; from < len(b); from += holeSize {
		to := from
		for to < len(b) && !isHole(to) {
			to = min(to+holeSize, len(b))
		}
		if to == from {
			continue
		}
		if err := u.as(0, 0, func() error { return requireRoom(u.root.Name(), object.Bytes(to-from)) }); err != nil {
			return err
		}
		if _, err := f.WriteAt(b[from:to], at+int64(from)); err != nil {
			return err
		}
		from = to
	}
	return nil
}

// inside returns the name of an entry relative to the root.
func inside(name string) (string, error) {
	clean := path.Clean(name)
	if path.IsAbs(name) || clean == ".." || strings.HasPrefix(clean, "../") || strings.Contains(name, "\x00") {
		return "", object.Errorf(object.CodeInvalid, object.Ref{}, "%q leads out of the volume", name)
	}
	return clean, nil
}

func (u *unpacker) add(h *tar.Header, content io.Reader) error {
	name, err := inside(h.Name)
	if err != nil {
		return err
	}
	if h.Typeflag == tar.TypeDir {
		if err := u.root.MkdirAll(name, 0o700); err != nil {
			return err
		}
		if u.directories = append(u.directories, h); name == "." || !u.squashed {
			return nil
		}
		return u.root.Chmod(name, 0o777) // as admitOwners does
	}
	if err := u.root.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	switch h.Typeflag {
	case tar.TypeReg, tar.TypeGNUSparse:
		f, err := u.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		err = u.writeContent(f, content)
		if err == nil {
			err = finishEntry(f, h)
		}
		if closed := f.Close(); err == nil {
			err = closed
		}
		return err
	case tar.TypeLink:
		first, err := inside(h.Linkname)
		if err != nil {
			return err
		}
		return u.root.Link(first, name)
	case tar.TypeSymlink:
		return u.special(h, name, func(dir int, name string) error { return unix.Symlinkat(h.Linkname, dir, name) })
	case tar.TypeFifo, tar.TypeChar, tar.TypeBlock:
		kind := map[byte]uint32{tar.TypeFifo: unix.S_IFIFO, tar.TypeChar: unix.S_IFCHR, tar.TypeBlock: unix.S_IFBLK}[h.Typeflag]
		device := unix.Mkdev(uint32(h.Devmajor), uint32(h.Devminor)) //nolint:gosec // the kernel refuses others
		return u.special(h, name, func(dir int, name string) error { return unix.Mknodat(dir, name, kind|0o600, int(device)) })
	}
	return object.Errorf(object.CodeInvalid, object.Ref{}, "it is not a file, directory or link")
}

// special creates entries that cannot be opened: links, pipes and devices.
func (u *unpacker) special(h *tar.Header, name string, create func(dir int, name string) error) error {
	in, err := u.root.Open(path.Dir(name))
	if err != nil {
		return err
	}
	defer in.Close()
	dir, name := int(in.Fd()), path.Base(name)
	if err := create(dir, name); err != nil {
		return err
	}
	if err := unix.Fchownat(dir, name, h.Uid, h.Gid, unix.AT_SYMLINK_NOFOLLOW); err != nil && !denied(dir, err) {
		return err
	}
	if h.Typeflag != tar.TypeSymlink {
		if err := unix.Fchmodat(dir, name, uint32(h.Mode)&0o7777, 0); err != nil {
			return err
		}
	}
	at, err := unix.TimeToTimespec(h.ModTime)
	if err != nil {
		return err
	}
	return unix.UtimesNanoAt(dir, name, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW)
}

// finishEntry applies the header to a new file or directory.
func finishEntry(f *os.File, h *tar.Header) error {
	if err := setOwner(f, h.Uid, h.Gid); err != nil {
		return err
	}
	if err := unix.Fchmod(int(f.Fd()), uint32(h.Mode)&0o7777); err != nil {
		return err
	}
	attributes := map[string]string{}
	for k, value := range h.PAXRecords {
		if name, ok := strings.CutPrefix(k, attributePrefix); ok {
			attributes[name] = value
		}
	}
	if err := writeAttributes(f, attributes); err != nil {
		return err
	}
	at, err := unix.TimeToTimespec(h.ModTime)
	if err != nil {
		return err
	}
	return setTimes(f, at, at)
}

// finish sets owners, modes and times of directories, the innermost first.
func (u *unpacker) finish(top *os.File) error {
	for _, h := range slices.Backward(u.directories) {
		name, uid, gid := path.Clean(h.Name), h.Uid, h.Gid
		if name == "." {
			uid, gid = 0, 0 // who has created it
		}
		err := u.as(uid, gid, func() error {
			d, err := u.root.Open(name)
			if err != nil {
				return err
			}
			defer d.Close()
			return finishEntry(d, h)
		})
		if err != nil {
			return fmt.Errorf("entry %q of the archive: %w", h.Name, err)
		}
	}
	return errors.Join(u.admitOwners(top), unix.Syncfs(int(top.Fd())))
}
