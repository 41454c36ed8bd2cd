package buildcontext

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/berthdev/berth/cluster/parallel"
)

// Copy is a source in a temporary directory that only the user can read.
type Copy struct {
	Context    string // the ignore file has been applied to it already
	Dockerfile string // outside of Context

	dir string
}

// Remove deletes the copy.
func (c *Copy) Remove() error { return os.RemoveAll(c.dir) }

// Copy copies the hashed files with the modes 0644 and 0755, and fails if one of them has changed. The copies have
// the current time, because BuildKit takes a file with a known size and time for unchanged.
func (s *Source) Copy(ctx context.Context, parent string) (*Copy, error) {
	dir, err := os.MkdirTemp(parent, "berth-context-")
	if err != nil {
		return nil, copyFailure(err)
	}
	c := &Copy{Context: filepath.Join(dir, "context"), Dockerfile: filepath.Join(dir, "Dockerfile"), dir: dir}
	if err := s.fill(ctx, c); err != nil {
		_ = c.Remove() // the first error says more
		return nil, copyFailure(err)
	}
	return c, nil
}

// copyFailure adds advice to an error of the file system.
func copyFailure(err error) error {
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return refusal("The copy needs a writable directory with enough space. TMPDIR chooses it.", "cannot copy the build context: %v", err)
	}
	return err
}

func (s *Source) fill(ctx context.Context, c *Copy) error {
	if err := os.WriteFile(c.Dockerfile, s.dockerfile, 0o644); err != nil {
		return err
	}
	if err := makeDirectory(c.Context); err != nil {
		return err
	}
	for _, e := range s.entries {
		if e.kind != directory {
			continue
		}
		if err := makeDirectory(filepath.Join(c.Context, e.path)); err != nil {
			return err
		}
	}
	return parallel.Each(len(s.entries), func(i int) error {
		e := s.entries[i]
		to := filepath.Join(c.Context, e.path)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case e.kind == link:
			return copyLink(e, to)
		case e.isFile():
			return s.copyFile(e, to)
		}
		return nil
	})
}

func copyLink(e *entry, to string) error {
	if err := os.Symlink(e.target, to); err != nil {
		return refusal("On Windows, turn on Developer Mode, which allows symbolic links.", "cannot copy the symbolic link %q of the build context: %v", e.path, err)
	}
	return nil
}

// makeDirectory creates a directory whose mode does not depend on the umask.
func makeDirectory(path string) error {
	if err := os.Mkdir(path, 0o755); err != nil {
		return err
	}
	return os.Chmod(path, 0o755)
}

func (s *Source) copyFile(e *entry, to string) error {
	in, err := open(filepath.Join(s.dir, e.path))
	if err != nil {
		return s.changed(e)
	}
	defer in.Close()
	if info, err := in.Stat(); err != nil || info.Mode().Type() != e.info.Mode().Type() {
		return s.changed(e)
	}
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer out.Close()
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)

	h := sha256.New()
	content := io.LimitReader(in, e.info.Size()+1) // one more byte shows that it has grown
	if _, err := io.CopyBuffer(io.MultiWriter(out, h), content, buf[:]); err != nil {
		return err
	}
	if !bytes.Equal(h.Sum(nil), e.sum[:]) {
		return s.changed(e)
	}
	mode := fs.FileMode(0o644)
	if e.kind == executable {
		mode = 0o755
	}
	if err := out.Chmod(mode); err != nil {
		return err
	}
	return out.Close()
}

func (s *Source) changed(e *entry) error {
	return refusal("Run the command again. If another process keeps writing the file, add it to .dockerignore.",
		"%q in the build context %s has changed since it was hashed", e.path, s.dir)
}
