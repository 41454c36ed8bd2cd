package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
)

// filledDirectory has a mark with the content of each volume that is in use. The mark cannot be in the volume, since
// databases refuse to initialize a directory that is not empty.
const filledDirectory = ".filled"

// content is what is known about the files of a volume. It decides whether an empty directory means a loss.
type content string

const (
	unmarked     content = ""
	alwaysFilled content = "always filled" // its application has never worked without files, like a database
	neverFilled  content = "never filled"
	filledLater  content = "filled later" // only a running pod may remove its last file
	transient    content = "transient"    // a running pod has done so, as with a spool directory
)

// filledMark returns the path of a volume's mark. On network storage it is beside the data, where all nodes see it.
func (s *Storage) filledMark(v *object.VolumeSource, p place) string {
	if v.Remote {
		return filepath.Join(p.snapshots, filledDirectory)
	}
	return s.markPath(filledDirectory, v)
}

// markContent sets a volume's mark if it can. A full or read-only disk must not keep pods from their data, and the next
// measurement tries again.
func (s *Storage) markContent(v *object.VolumeSource, p place, c content) {
	mark := s.filledMark(v, p)
	if os.MkdirAll(filepath.Dir(mark), 0o700) == nil {
		_ = durable.Replace(mark, []byte(c))
	}
}

// SetInUse records whether the files of a volume would be missed. Until then they may come and go, because a database
// removes them when its initialization fails.
func (s *Storage) SetInUse(v *object.VolumeSource, inUse bool) {
	if inUse {
		s.inUse.Store(v.ID, true)
	} else {
		s.inUse.Delete(v.ID)
	}
}

// checkContent returns a *missingError if a volume has lost all its files. It also updates the volume's mark.
func (s *Storage) checkContent(v *object.VolumeSource, p place) error {
	text, err := os.ReadFile(s.filledMark(v, p))
	if unlessAbsent(err) != nil {
		return err
	}
	known := content(text)
	expectsFiles := known == alwaysFilled || known == filledLater
	empty, err := hasNoFiles(p.data)
	switch {
	case err == nil:
	case !expectsFiles:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return &missingError{p.data}
	default:
		return err
	}

	_, inUse := s.inUse.Load(v.ID)
	emptiedInUse := s.observeFiles(v, p, empty)
	switch {
	case known == unmarked && inUse && empty:
		s.markContent(v, p, neverFilled)
	case known == unmarked && inUse:
		s.markContent(v, p, alwaysFilled)
	case known == neverFilled && !empty:
		s.markContent(v, p, filledLater)
	case known == filledLater && emptiedInUse:
		s.markContent(v, p, transient)
	case expectsFiles && empty:
		return emptiedError(p.data)
	}
	return nil
}

// observeFiles records the directory of a volume while it has files. It reports whether that same directory has become
// empty without being released in between. An unmounted disk leaves another directory at the path.
func (s *Storage) observeFiles(v *object.VolumeSource, p place, empty bool) (emptiedInUse bool) {
	dir, err := os.Stat(p.data)
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.held[v.ID]
	if err != nil || h == nil {
		return false
	}
	if !empty {
		h.filled = dir
	}
	return empty && os.SameFile(h.filled, dir)
}

// emptiedError means that the directory or file of a volume exists, but has lost its content.
type emptiedError string

func (e emptiedError) Error() string {
	return fmt.Sprintf("its data is missing: %s is empty. %s", string(e), missingAdvice)
}

func (e emptiedError) Unwrap() error { return &missingError{string(e)} }

// hasNoFiles reports whether a directory is as empty as a new file system.
func hasNoFiles(dir string) (bool, error) {
	top, err := openTop(dir)
	if err != nil {
		return false, err
	}
	defer top.Close()
	return hasOnly(top, "lost+found", fillLock, fillPartial)
}

// AcceptContent records that the present content of a volume is intended, even if the volume is empty.
func (s *Storage) AcceptContent(ctx context.Context, v *object.VolumeSource) error {
	_, err := with(ctx, s, v, false, func(_ context.Context, p place, _ stepFunc) (struct{}, error) {
		return struct{}{}, s.acceptContent(v, p)
	})
	return err
}

func (s *Storage) acceptContent(v *object.VolumeSource, p place) error {
	err := s.checkContent(v, p)
	if _, emptied := errors.AsType[emptiedError](err); emptied {
		return os.Remove(s.filledMark(v, p))
	}
	return err
}
