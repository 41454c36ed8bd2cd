package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// The directory of a volume's snapshots has a directory for each snapshot with its name. An
// incomplete one has another name, which is not valid for snapshots.
const (
	partial = "~"         // prefix of what is being created or removed
	ready   = "~restored" // a complete copy of a snapshot that will replace the data
	former  = "before-restore-"
)

// snapshotPath returns the path of a snapshot, or an error if the name is not valid.
func (p place) snapshotPath(name string) (string, error) {
	if name == "" || strings.HasPrefix(name, partial) || strings.HasPrefix(name, ".") || strings.ContainsAny(name, "/\x00") || len(name) > 200 {
		return "", object.Errorf(object.CodeInvalid, object.Ref{}, "%q cannot be the name of a snapshot", name)
	}
	return filepath.Join(p.snapshots, name), nil
}

// finishRestore completes a restore that was interrupted after the data had been moved away: it
// moves the copy of the snapshot to its place. In all other cases there is nothing to do.
func (p place) finishRestore() error {
	if p.fixed {
		return nil
	}
	if there, err := exists(p.data); err != nil || there {
		return err
	}
	if err := os.Rename(filepath.Join(p.snapshots, ready), p.data); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// tidy removes what interrupted tasks have left. finishRestore must be called before, and no other
// task may be running.
func (p place) tidy(step stepFunc) error {
	entries, err := os.ReadDir(p.snapshots)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), partial) {
			if err := removeTree(filepath.Join(p.snapshots, e.Name()), step); err != nil {
				return err
			}
		}
	}
	return err
}

// Do carries out a task. The volume is not written to meanwhile. Repeating a completed task changes
// nothing.
func (s *Storage) Do(ctx context.Context, v *object.VolumeSource, t *object.VolumeTask) error {
	if err := check(v); err != nil {
		return err
	}
	unlock, err := s.lockTasks(ctx, v.ID)
	if err != nil {
		return err
	}
	defer unlock()
	if t.Do == object.VolumePurge {
		return s.purge(ctx, v)
	}
	_, err = with(ctx, s, v, false, func(ctx context.Context, p place, step stepFunc) (struct{}, error) {
		var none struct{}
		if err := p.tidy(step); err != nil {
			return none, err
		}
		switch t.Do {
		case object.VolumeSnapshot:
			if err := s.checkRestored(v); err != nil {
				return none, err
			}
			if err := s.checkContent(v, p); err != nil {
				return none, err
			}
			if t.Live {
				if err := requireInstantCopy(p.data, step); err != nil {
					return none, object.Errorf(object.CodeInvalid, object.Ref{}, "%w; request a snapshot again", err)
				}
			}
			err := p.createSnapshot(t.Snapshot, step)
			if full := new(noRoomError); t.Transient && errors.As(err, &full) {
				err = s.offer(ctx, v.ID, t.Snapshot, step)
			}
			return none, err
		case object.VolumeRestore:
			if err := s.restore(v, p, t, step); err != nil {
				return none, err
			}
			// It may take the place of a refill, or of data that a move has made outdated.
			if err := errors.Join(s.markSeen(v), s.acceptContent(v, p), s.removeMark(handedDirectory, v)); err != nil {
				return none, fmt.Errorf("%s: the data has been replaced, but the node cannot record that: %w", object.RestoreUnfinished, err)
			}
			return none, nil
		case object.VolumeForget:
			if previous, err := s.previousData(v); err != nil || previous != "" && previous == t.Snapshot {
				return none, s.checkRestored(v)
			}
			return none, p.removeSnapshot(t.Snapshot, step)
		}
		return none, object.Errorf(object.CodeInvalid, object.Ref{}, "this node does not know the task %q; upgrade it to the release of the masters", t.Do)
	})
	if err != nil && t.Do == object.VolumeRestore {
		if unfinished := s.checkRestored(v); unfinished != nil {
			return fmt.Errorf("%w; %w", err, unfinished)
		}
	}
	return err
}

// lockTasks waits until no other task is running for a volume; unlock ends this one.
func (s *Storage) lockTasks(ctx context.Context, id string) (unlock func(), err error) {
	for {
		s.mu.Lock()
		busy := s.tasks[id]
		if busy == nil {
			mine := make(chan struct{})
			s.tasks[id] = mine
			s.mu.Unlock()
			return func() {
				s.mu.Lock()
				defer s.mu.Unlock()
				delete(s.tasks, id)
				close(mine)
			}, nil
		}
		s.mu.Unlock()
		select {
		case <-busy:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// createSnapshot copies the data to a snapshot.
func (p place) createSnapshot(name string, step stepFunc) error {
	to, err := p.snapshotPath(name)
	if err != nil {
		return err
	}
	if there, err := exists(to); err != nil || there {
		return err // the task was carried out, but its report was lost
	}
	return p.createAtomically(to, func(made string) error {
		err := copyData(p.data, made, step)
		if errors.Is(err, fs.ErrNotExist) {
			if there, existsErr := exists(p.data); existsErr == nil && !there {
				return &missingError{p.data}
			}
		}
		return err
	})
}

// createAtomically creates a directory under a temporary name and then renames it to its path, so that it is
// never incomplete.
func (p place) createAtomically(to string, create func(made string) error) error {
	if err := os.MkdirAll(p.snapshots, 0o700); err != nil {
		return err
	}
	made := filepath.Join(p.snapshots, partial+filepath.Base(to))
	if err := create(made); err != nil {
		// An incomplete copy would use disk space that may be the reason for the error.
		return errors.Join(err, removeTree(made, func() error { return nil }))
	}
	return os.Rename(made, to)
}

// removeSnapshot removes a snapshot.
func (p place) removeSnapshot(name string, step stepFunc) error {
	path, err := p.snapshotPath(name)
	if err != nil {
		return err
	}
	going := filepath.Join(p.snapshots, partial+name)
	if err := os.Rename(path, going); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return removeTree(going, step)
}

// purge deletes a volume with its snapshots permanently.
func (s *Storage) purge(ctx context.Context, v *object.VolumeSource) error {
	_, err := runApart(ctx, s, v, func(ctx context.Context, step stepFunc) (struct{}, error) {
		user := s.worker()
		s.use(user, v)
		h, err := s.beginBusy(ctx, v, true)
		if err == nil {
			err = errors.Join(s.driver(v).purge(ctx, v, step), s.endBusy(h))
		}
		s.mu.Lock()
		delete(s.used, v.ID)
		s.mu.Unlock()
		s.SetInUse(v, false)
		return struct{}{}, errors.Join(err, s.Release(user))
	})
	if err != nil {
		return err
	}
	if err := os.Remove(s.knownPath(v)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := errors.Join(s.removeMark(restoringDirectory, v), s.removeMark(filledDirectory, v), removeTree(s.markPath(fetchedDirectory, v), ctx.Err)); err != nil {
		return err
	}
	return s.forgetMove(v) // the mark of a handover stays, so that no pod starts with an empty volume in its place
}

// snapshotted is the cached size of a snapshot, which is immutable.
type snapshotted struct {
	size object.Bytes
	time time.Time
}

// snapshotsIn returns the snapshots of a volume, the oldest first.
func (s *Storage) snapshotsIn(p place, step stepFunc) ([]object.SnapshotOfData, error) {
	entries, err := os.ReadDir(p.snapshots)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var out []object.SnapshotOfData
	for _, e := range entries {
		path := filepath.Join(p.snapshots, e.Name())
		if strings.HasPrefix(e.Name(), partial) || !e.IsDir() {
			continue
		}
		is, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		at := changed(is) // when it was renamed to its final name
		s.mu.Lock()
		have, ok := s.sizes[path]
		s.mu.Unlock()
		if !ok || !have.time.Equal(at) {
			u, err := measureTree(path, step)
			if err != nil {
				return nil, fmt.Errorf("snapshot %s: %w", e.Name(), err)
			}
			have = snapshotted{u.used, at}
			s.mu.Lock()
			s.sizes[path] = have
			s.mu.Unlock()
		}
		out = append(out, object.SnapshotOfData{Name: e.Name(), Size: have.size, Time: p.takenAt(e.Name(), at)})
	}
	slices.SortStableFunc(out, func(a, b object.SnapshotOfData) int { return a.Time.Compare(b.Time) })
	return out, nil
}
