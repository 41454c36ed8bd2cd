package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/berthdev/berth/cluster/object"
)

// driver gives access to one kind of storage. Its methods can be repeated, and called concurrently
// for different volumes. They may hang if the storage does not answer; the caller handles that.
type driver interface {
	// attach mounts the volume if necessary and returns its location. If there is no data, it
	// creates it if create is set, or else returns a *missingError.
	attach(ctx context.Context, v *object.VolumeSource, size object.Bytes, create bool) (place, error)
	// attached returns the location without accessing the storage; false if attach has to be called
	// first.
	attached(v *object.VolumeSource) (place, bool)
	// detach unmounts what attach has mounted. Processes that use it keep the mount until they end.
	detach(v *object.VolumeSource) error
	// grow extends a volume whose size is enforced.
	grow(ctx context.Context, v *object.VolumeSource, size object.Bytes) error
	// measure returns the size of the data; zero if there is none yet.
	measure(ctx context.Context, v *object.VolumeSource, step stepFunc) (usage, error)
	// purge deletes the data and all snapshots.
	purge(ctx context.Context, v *object.VolumeSource, step stepFunc) error
}

// stepFunc is called repeatedly during long operations: it notes that the storage answers, and
// returns an error if the operation should stop.
type stepFunc func() error

// place is the location of a volume.
type place struct {
	data      string // the directory that pods mount
	snapshots string // the directory of its snapshots, on permanent storage
	// fixed means that data cannot be renamed: it was imported, or is a file system of its own.
	fixed bool
}

// missingError means that the data of a volume should exist but does not.
type missingError struct{ path string }

func (e *missingError) Error() string {
	return fmt.Sprintf("its data is missing: %s does not exist. %s", e.path, missingAdvice)
}

const missingAdvice = "If its disk or network storage is not mounted, mount it. If the data is lost, restore a backup with berth backup restore " +
	"or a snapshot with berth volume restore, or start without it with berth backup restore --empty"

// begin makes sure that the data exists: if create is set, it creates an empty directory.
func (p place) begin(create bool) error {
	if err := p.finishRestore(); err != nil {
		return err
	}
	switch is, err := os.Stat(p.data); {
	case err == nil && !is.IsDir():
		return fmt.Errorf("%s is not a directory", p.data)
	case err == nil:
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case !create:
		return &missingError{p.data}
	}
	if err := makeData(p.data); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// exists reports whether a path exists.
func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// snapshotsOf returns the directory for the snapshots of a volume whose data is in dir.
func snapshotsOf(dir string, v *object.VolumeSource) string {
	return filepath.Join(dir, v.ID+".snapshots")
}
