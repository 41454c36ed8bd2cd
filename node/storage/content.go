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

// filledDirectory has a mark for each volume that must not be empty, because it has had files. The mark cannot be in
// the volume, since databases refuse to initialize a directory that is not empty.
const filledDirectory = ".filled"

// filledMark returns the path of a volume's mark. On network storage it is beside the data, where all nodes see it.
func (s *Storage) filledMark(v *object.VolumeSource, p place) string {
	if v.Remote {
		return filepath.Join(p.snapshots, filledDirectory)
	}
	return s.markPath(filledDirectory, v)
}

// markFilled sets a volume's mark if it can. A full or read-only disk must not keep pods from their data, and the next
// measurement tries again.
func (s *Storage) markFilled(v *object.VolumeSource, p place) {
	mark := s.filledMark(v, p)
	if os.MkdirAll(filepath.Dir(mark), 0o700) == nil {
		_ = durable.Replace(mark, nil)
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

// checkContent returns a *missingError if a volume has had files and has none now. It marks a volume that is in use
// and has files.
func (s *Storage) checkContent(v *object.VolumeSource, p place) error {
	filled, err := exists(s.filledMark(v, p))
	if err != nil {
		return err
	}
	empty, err := hasNoFiles(p.data)
	switch {
	case !filled:
		if _, inUse := s.inUse.Load(v.ID); inUse && err == nil && !empty {
			s.markFilled(v, p)
		}
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return &missingError{p.data}
	case empty:
		return emptiedError(p.data)
	}
	return err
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
