package storage

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// Each seeded directory or file has a work directory at the top of its volume. Its mount does not show
// that directory, but snapshots, backups and moves include it.
const (
	seedPrefix   = ".berth-copy."
	seedRecord   = "record"
	seedNext     = "next"     // the file that is being written
	seedReplaced = "replaced" // files that a container had changed when their source changed

	maxSeedFile = 64 << 20 // more than any source or record has
)

// Seed describes files that are copied into a volume, where containers may change them.
type Seed struct {
	Volume    string
	Subpath   string            // the directory or file that is mounted
	Directory bool              // Subpath is a directory
	Files     map[string]string // contents by their paths in the volume
	Access    Access            // of the files; those who may read them may also enter the directories
	KeepOwner bool              // the owner in Access applies only if Subpath does not exist yet
}

// seeded records what a Seed has copied.
type seeded struct {
	Sources map[string]string `json:"sources"` // digests by path; empty while a file is being replaced
	Access  Access            `json:"access"`
}

// Apply copies the files whose source is new or has changed since the last call, and removes those
// whose source is gone unless a container has changed them. The first call keeps existing files. Each
// file appears atomically, and the next call completes an interrupted one.
func (s *Seed) Apply(ctx context.Context) error {
	work, err := s.directory(s.workPath(), false)
	if err != nil {
		return err
	}
	defer work.Close()
	return withFillLock(ctx, work, func() error { return s.update(ctx, work) })
}

func (s *Seed) workPath() string { return seedPrefix + digestOf(path.Clean(s.Subpath))[:16] }

func (s *Seed) update(ctx context.Context, work *os.File) error {
	want := seeded{Sources: map[string]string{}, Access: s.Access}
	for name, content := range s.Files {
		want.Sources[name] = digestOf(content)
	}
	was, err := s.load(work, want)
	if err != nil {
		return err
	}
	if !s.exists(s.Subpath) {
		clear(was.Sources)
	} else if s.KeepOwner {
		s.Access.UID, s.Access.GID = was.Access.UID, was.Access.GID
		want.Access = s.Access
	}
	if s.Directory {
		dir, err := s.directory(s.Subpath, was.Access != s.Access)
		if err != nil {
			return err
		}
		dir.Close()
	}
	if was.Access == want.Access && maps.Equal(was.Sources, want.Sources) && hasEntry(work, seedRecord) {
		return nil
	}
	// The intent is recorded first, because the call after a crash may have other sources.
	intent := seeded{Sources: maps.Clone(was.Sources), Access: was.Access}
	for name, digest := range want.Sources {
		if was.Sources[name] != digest {
			intent.Sources[name] = ""
		}
	}
	if err := s.save(work, intent); err != nil {
		return err
	}
	for name, digest := range was.Sources {
		if _, wanted := s.Files[name]; !wanted {
			if err := s.removeUnchanged(name, digest); err != nil {
				return fmt.Errorf("cannot remove %s: %w", name, err)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Files)) {
		if intent.Sources[name] == "" {
			err = s.replace(work, name, was.Sources[name])
		}
		if err == nil && was.Access != s.Access {
			err = s.resetAccess(name)
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return fmt.Errorf("cannot copy %s: %w", name, err)
		}
	}
	return s.save(work, want)
}

// load returns the record. If there is none, the files that exist count as copied.
func (s *Seed) load(work *os.File, want seeded) (seeded, error) {
	was := seeded{Sources: map[string]string{}, Access: s.Access}
	f, err := openRegular(work, seedRecord)
	if errors.Is(err, fs.ErrNotExist) {
		maps.Copy(was.Sources, want.Sources)
		maps.DeleteFunc(was.Sources, func(name, _ string) bool { return !s.exists(name) })
		// Another mount, above or below this one, may have created the directory.
		if a, err := s.currentAccess(); err == nil && (s.KeepOwner || a.UID == 0) {
			was.Access.UID, was.Access.GID = a.UID, a.GID
		}
		return was, nil
	}
	if err != nil {
		return was, err
	}
	defer f.Close()
	if err := json.NewDecoder(io.LimitReader(f, maxSeedFile)).Decode(&was); err != nil || was.Sources == nil {
		return was, errors.Join(fmt.Errorf("cannot read %s/%s; remove it to keep the files as they are", work.Name(), seedRecord), err)
	}
	return was, nil
}

func (s *Seed) save(work *os.File, record seeded) error {
	text, err := json.Marshal(record)
	if err != nil {
		return err
	}
	if err := s.writeNext(work, string(text)); err != nil {
		return err
	}
	return renameDurably(work, seedNext, work, seedRecord)
}

func (s *Seed) currentAccess() (Access, error) {
	f, err := OpenSubpath(s.Volume, s.Subpath, nil)
	if err != nil {
		return Access{}, err
	}
	defer f.Close()
	return AccessOf(f)
}

func (s *Seed) exists(name string) bool {
	f, err := OpenSubpath(s.Volume, name, nil)
	if err == nil {
		f.Close()
	}
	return !errors.Is(err, fs.ErrNotExist)
}

// directory opens or creates a directory. An existing one keeps its owner and mode, unless reset is
// set or its creation was interrupted.
func (s *Seed) directory(name string, reset bool) (*os.File, error) {
	a := s.Access
	a.Mode |= 0o700 | a.Mode&0o044>>2
	dir, err := OpenSubpath(s.Volume, name, &Creation{Parents: a, Last: a})
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	if reset || name != "." && Unclaimed(dir) {
		if err := a.Apply(dir); err != nil {
			return nil, err
		}
	}
	return openIn(dir, ".", unix.O_DIRECTORY)
}

// replace writes one file. What is in its place is set aside, unless it is the previous copy.
func (s *Seed) replace(work *os.File, name, previous string) error {
	dir, err := s.directory(path.Dir(name), false)
	if err != nil {
		return err
	}
	defer dir.Close()
	if err := s.writeNext(work, s.Files[name]); err != nil {
		return err
	}
	base := path.Base(name)
	if hasEntry(dir, base) && !hasDigest(dir, base, previous, digestOf(s.Files[name])) {
		if err := s.setAside(dir, name); err != nil {
			return err
		}
	}
	return renameDurably(work, seedNext, dir, base)
}

// setAside moves a file to replaced/PATH/NUMBER in the work directory.
func (s *Seed) setAside(dir *os.File, name string) error {
	versions, err := s.directory(path.Join(s.workPath(), seedReplaced, name), false)
	if err != nil {
		return err
	}
	defer versions.Close()
	n := 1
	for hasEntry(versions, strconv.Itoa(n)) {
		n++
	}
	return renameDurably(dir, path.Base(name), versions, strconv.Itoa(n))
}

func (s *Seed) removeUnchanged(name, digest string) error {
	parent, err := OpenSubpath(s.Volume, path.Dir(name), nil)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, ErrLeavesVolume) {
		return nil
	}
	if err != nil {
		return err
	}
	defer parent.Close()
	base := path.Base(name)
	if !hasDigest(parent, base, digest) {
		return nil
	}
	return retryAsOwner(parent, base, func() error { return unix.Unlinkat(int(parent.Fd()), base, 0) })
}

// resetAccess gives a copied file, and its directories below Subpath, the current owner and mode.
func (s *Seed) resetAccess(name string) error {
	for above := path.Dir(name); len(above) > len(s.Subpath); above = path.Dir(above) {
		dir, err := s.directory(above, true)
		if err != nil {
			return err
		}
		dir.Close()
	}
	dir, err := s.directory(path.Dir(name), false)
	if err != nil {
		return err
	}
	defer dir.Close()
	f, err := openRegular(dir, path.Base(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	return s.Access.applyTo(f)
}

func (s *Seed) writeNext(work *os.File, content string) error {
	if err := retryAsOwner(work, "", func() error { return unix.Unlinkat(int(work.Fd()), seedNext, 0) }); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return os.NewSyscallError("unlink", err)
	}
	f, err := openIn(work, seedNext, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL)
	if err != nil {
		return err
	}
	_, err = f.WriteString(content)
	return errors.Join(err, s.Access.applyTo(f), f.Sync(), f.Close())
}

func renameDurably(from *os.File, name string, to *os.File, newName string) error {
	if err := retryAsOwner(to, "", func() error { return unix.Renameat(int(from.Fd()), name, int(to.Fd()), newName) }); err != nil {
		return os.NewSyscallError("rename", err)
	}
	return to.Sync()
}

// openRegular opens a file for reading. Anything but a regular file counts as missing, because opening a
// device that a container has created could affect the node.
func openRegular(dir *os.File, name string) (f *os.File, err error) {
	entry, err := openIn(dir, name, unix.O_PATH)
	if err != nil {
		return nil, err
	}
	defer entry.Close()
	if is, err := entry.Stat(); err != nil {
		return nil, err
	} else if !is.Mode().IsRegular() {
		return nil, fs.ErrNotExist
	}
	err = retryAsOwner(entry, "", func() (err error) { f, err = os.Open(PathOf(entry)); return err })
	return f, err
}

// hasDigest reports whether a file can be read and has one of the digests.
func hasDigest(dir *os.File, name string, digests ...string) bool {
	f, err := openRegular(dir, name)
	if err != nil {
		return false
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, io.LimitReader(f, maxSeedFile))
	return err == nil && slices.Contains(digests, hex.EncodeToString(sum.Sum(nil)))
}

func digestOf(content string) string {
	sum := sha256.Sum256([]byte(content))
	return hex.EncodeToString(sum[:])
}
