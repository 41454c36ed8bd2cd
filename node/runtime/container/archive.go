package container

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/berthdev/berth/node/tarfile"
)

// sizeless is the size limit for files that report a size of 0, such as those in /proc.
const sizeless = 1 << 20

// Pack writes a file, or a directory with its contents, to a tar archive. name is a path in root,
// not a symbolic link; its entry gets the name as, which is "." for only the contents of a
// directory. Symbolic links are archived as links, and nothing outside root is read. It returns a
// line with the reason for everything that was skipped: sockets, devices and unreadable files in a
// directory.
func Pack(archive io.Writer, root *os.Root, name, as string) (left []string, err error) {
	p := &packer{t: tar.NewWriter(archive), root: root}
	if err := p.add(name, as, true); err != nil {
		return p.left, err
	}
	return p.left, p.t.Close()
}

// EntryName returns the archive name for a path given by a user. It is "." if the path means the
// contents of a directory, as in "dir/.".
func EntryName(p string) string {
	if p == "." || strings.HasSuffix(p, "/.") || strings.Trim(p, "/") == "" {
		return "."
	}
	if base := path.Base(p); base != ".." {
		return base
	}
	return "."
}

type packer struct {
	t    *tar.Writer
	root *os.Root
	left []string
}

// add writes an entry and everything below it. first is true for the path that was asked for.
func (p *packer) add(name, as string, first bool) error {
	info, err := p.root.Lstat(name)
	if err != nil {
		return p.unreadable(as, first, err)
	}
	h := &tar.Header{Name: as, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime()}
	switch info.Mode().Type() {
	case 0:
		return p.file(h, name, first)
	case fs.ModeDir:
		return p.directory(h, name, first)
	case fs.ModeSymlink:
		if h.Linkname, err = p.root.Readlink(name); err != nil {
			return p.unreadable(as, first, err)
		}
		h.Typeflag = tar.TypeSymlink
		return p.t.WriteHeader(h)
	}
	return p.unreadable(as, first, errNoFile)
}

var errNoFile = errors.New("it is neither a file nor a directory")

// unreadable notes that an entry is skipped. For the path that was asked for it returns an error
// instead; files that were deleted meanwhile are ignored.
func (p *packer) unreadable(as string, first bool, err error) error {
	var in *fs.PathError
	if errors.As(err, &in) {
		err = in.Err
	}
	if first {
		return err
	}
	if !errors.Is(err, fs.ErrNotExist) {
		p.left = append(p.left, as+": "+err.Error())
	}
	return nil
}

func (p *packer) directory(h *tar.Header, name string, first bool) error {
	d, err := openNow(p.root, name)
	if err != nil {
		return p.unreadable(h.Name, first, err)
	}
	defer d.Close()
	entries, err := d.ReadDir(-1)
	if err != nil {
		return p.unreadable(h.Name, first, err)
	}
	h.Typeflag = tar.TypeDir
	below := h.Name + "/"
	h.Name = below
	if err := p.t.WriteHeader(h); err != nil {
		return err
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	for _, e := range entries {
		if err := p.add(name+"/"+e.Name(), below+e.Name(), false); err != nil {
			return err
		}
	}
	return nil
}

// openNow opens a file or directory for reading without blocking, since a process in the container
// may have replaced it with a pipe.
func openNow(root *os.Root, name string) (*os.File, error) {
	return root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

func (p *packer) file(h *tar.Header, name string, first bool) error {
	f, err := openNow(p.root, name)
	if err != nil {
		return p.unreadable(h.Name, first, err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = errNoFile
	}
	if err != nil {
		return p.unreadable(h.Name, first, err)
	}
	var from io.Reader = f
	if h.Size = info.Size(); h.Size == 0 {
		b, err := io.ReadAll(io.LimitReader(f, sizeless))
		if err != nil {
			return p.unreadable(h.Name, first, err)
		}
		from, h.Size = bytes.NewReader(b), int64(len(b))
	}
	h.Typeflag = tar.TypeReg
	if err := p.t.WriteHeader(h); err != nil {
		return err
	}
	n, err := io.CopyN(p.t, from, h.Size) // no more than its original size if it grows
	if errors.Is(err, io.EOF) {
		p.left = append(p.left, fmt.Sprintf("%s: it was truncated while it was copied; the missing part is filled with zeros", h.Name))
		_, err = io.CopyN(p.t, zeros{}, h.Size-n)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", h.Name, err)
	}
	return nil
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

// Owner is the owner of new files.
type Owner struct{ UID, GID int }

// Unpack extracts a tar archive to name in root, as cp does: into name if that is a directory, else
// in its place. name must not be a symbolic link; with a slash at its end it must be a directory.
// Nothing outside root is written to, whatever links are in the archive or created meanwhile.
// Existing files are replaced, never opened. If owner is nil, files belong to the user of this
// process. It returns a line for everything that was skipped: devices and pipes.
func Unpack(archive io.Reader, root *os.Root, name string, owner *Owner) (left []string, err error) {
	u := &unpacker{root: root, name: strings.TrimRight(name, "/"), slash: strings.HasSuffix(name, "/"), owner: owner}
	if info, err := root.Lstat(u.name); err == nil {
		u.exists, u.into = true, info.IsDir()
	}
	t := tarfile.NewReader(archive)
	for {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			return u.left, u.finish()
		}
		if err != nil {
			return u.left, fmt.Errorf("cannot read the archive: %w", err)
		}
		if err := u.add(h, t); err != nil {
			return u.left, fmt.Errorf("%s: %w", h.Name, err)
		}
	}
}

type unpacker struct {
	root        *os.Root
	name        string
	slash       bool // name ends in a slash: it must be a directory
	exists      bool
	into        bool // name is a directory
	owner       *Owner
	first       string // first path element of all entries, which name replaces
	directories []*tar.Header
	left        []string
}

// target returns the path for an entry.
func (u *unpacker) target(entry string) (string, error) {
	entry = path.Clean(strings.TrimLeft(entry, "/"))
	if entry == ".." || strings.HasPrefix(entry, "../") {
		return "", errors.New("its name leads out of the archive")
	}
	if u.into || u.first == "." {
		return path.Join(u.name, entry), nil
	}
	first, rest, _ := strings.Cut(entry, "/")
	if u.first == "" {
		u.first = first
	}
	if first != u.first {
		return "", errors.New("there are several files, but the target is not a directory")
	}
	return path.Join(u.name, rest), nil
}

func (u *unpacker) add(h *tar.Header, content io.Reader) error {
	to, err := u.target(h.Name)
	if err != nil {
		return err
	}
	if h.Typeflag == tar.TypeDir {
		return u.directory(h, to)
	}
	if to == u.name && u.slash && !u.into {
		return errors.New("the target directory does not exist")
	}
	if u.into || to != u.name {
		if err := u.root.MkdirAll(path.Dir(to), 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return plain(err)
		}
	}
	switch h.Typeflag {
	case tar.TypeReg:
		return u.file(h, to, content)
	case tar.TypeSymlink:
		return u.link(to, func() error { return u.root.Symlink(h.Linkname, to) })
	case tar.TypeLink:
		from, err := u.target(h.Linkname)
		if err != nil {
			return err
		}
		return u.link(to, func() error { return u.root.Link(from, to) })
	}
	u.left = append(u.left, h.Name+": "+errNoFile.Error())
	return nil
}

// plain returns an error without its operation and path; callers add the entry's name.
func plain(err error) error {
	var p *fs.PathError
	if errors.As(err, &p) {
		return p.Err
	}
	var l *os.LinkError
	if errors.As(err, &l) {
		return l.Err
	}
	return err
}

// replace creates a file with create, replacing an existing one.
func (u *unpacker) replace(to string, create func() error) error {
	err := create()
	if !errors.Is(err, fs.ErrExist) {
		return plain(err)
	}
	if info, err := u.root.Lstat(to); err == nil && !info.Mode().IsRegular() && info.Mode().Type() != fs.ModeSymlink {
		return errors.New("something of that name exists and is not a file") // a directory or, for example, /dev/null
	}
	if isMount(u.root, to) { // removing it from outside would remove the mount
		return errors.New("the existing file is mounted from outside the container and cannot be replaced")
	}
	if err := u.root.Remove(to); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot replace the existing file: %w", plain(err))
	}
	return plain(create())
}

func (u *unpacker) link(to string, create func() error) error {
	if err := u.replace(to, create); err != nil {
		return err
	}
	if u.owner == nil {
		return nil
	}
	return plain(u.root.Lchown(to, u.owner.UID, u.owner.GID))
}

func (u *unpacker) file(h *tar.Header, to string, content io.Reader) error {
	var f *os.File
	err := u.replace(to, func() (err error) {
		f, err = u.root.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		return err
	})
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	if err == nil {
		err = u.finishFile(f, h)
	}
	if closed := f.Close(); err == nil {
		err = closed
	}
	if err != nil {
		return plain(err)
	}
	_ = u.root.Chtimes(to, time.Time{}, h.ModTime) // not all file systems support times
	return nil
}

// finishFile sets the owner and mode of a new file or directory, without setuid and setgid bits.
func (u *unpacker) finishFile(f *os.File, h *tar.Header) error {
	if u.owner != nil {
		if err := f.Chown(u.owner.UID, u.owner.GID); err != nil {
			return err
		}
	}
	return f.Chmod(fs.FileMode(h.Mode).Perm())
}

func (u *unpacker) directory(h *tar.Header, to string) error {
	if to == u.name && u.exists && !u.into {
		return errors.New("a directory cannot replace a file")
	}
	err := u.root.Mkdir(to, 0o700)
	if errors.Is(err, fs.ErrNotExist) {
		if err = u.root.MkdirAll(path.Dir(to), 0o755); err == nil {
			err = u.root.Mkdir(to, 0o700)
		}
	}
	if errors.Is(err, fs.ErrExist) {
		if info, err := u.root.Stat(to); err != nil || !info.IsDir() {
			return errors.New("a file of that name exists")
		}
		return nil // an existing directory keeps its mode
	}
	if err != nil {
		return plain(err)
	}
	// finish sets its mode later, since it may be read-only.
	u.directories = append(u.directories, &tar.Header{Name: to, Mode: h.Mode, ModTime: h.ModTime})
	return nil
}

// finish sets the owners, modes and times of new directories, the innermost first.
func (u *unpacker) finish() error {
	for _, h := range slices.Backward(u.directories) {
		d, err := openNow(u.root, h.Name)
		if err == nil {
			err = u.finishFile(d, h)
			d.Close()
		}
		if err != nil {
			return fmt.Errorf("%s: %w", h.Name, plain(err))
		}
		_ = u.root.Chtimes(h.Name, time.Time{}, h.ModTime) // not all file systems support times
	}
	return nil
}
