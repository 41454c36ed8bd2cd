package storage

import (
	"context"
	"os"

	"github.com/berthdev/berth/cluster/object"
)

// TakeSnapshot moves the files of a snapshot to a directory that does not exist yet. It returns false if there is no
// such snapshot.
func (s *Storage) TakeSnapshot(ctx context.Context, v *object.VolumeSource, name, to string) (bool, error) {
	unlock, err := s.lockTasks(ctx, v.ID)
	if err != nil {
		return false, err
	}
	defer unlock()
	return with(ctx, s, v, false, func(_ context.Context, p place, step stepFunc) (bool, error) {
		from, err := p.snapshotPath(name)
		if err != nil {
			return false, err
		}
		if there, err := exists(from); !there {
			return false, err
		}
		if os.Rename(from, to) == nil { // it fails between file systems
			return true, nil
		}
		if err := copyTree(from, to, step); err != nil {
			return false, err
		}
		return true, p.removeSnapshot(name, step)
	})
}
