package storage

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// fetchedDirectory, in the node's own directory, receives the backups of volumes on which root cannot set owners.
const fetchedDirectory = ".fetched"

// BackUp calls save with a directory that has the data of a volume, as a task describes it: the data itself, or
// a snapshot of it if the task is consistent although pods go on writing.
func (s *Storage) BackUp(ctx context.Context, v *object.VolumeSource, t *object.VolumeTask, save func(ctx context.Context, dir string) error) error {
	return s.withTask(ctx, v, func(ctx context.Context, p place, step stepFunc) (err error) {
		dir := p.data
		if there, err := exists(dir); err != nil || !there {
			return errors.Join(err, &missingError{dir})
		}
		if err := s.checkRestored(v); err != nil {
			return err
		}
		if err := s.checkContent(v, p); err != nil {
			return err
		}
		switch {
		case t.Backup.Declared.Dumps(): // save does not read the files
			return whileAnswering(dir, step, func() error { return save(ctx, dir) })
		case t.Backup.Early, t.Backup.Declared != nil:
			err = flush(dir)
		case !t.Live:
			err = markChanged(dir, t.Backup.Copy.Time, step)
		default:
			if err := requireInstantCopy(dir, step); err != nil {
				return err
			}
			dir = filepath.Join(p.snapshots, partial+"backup")
			defer func() { err = errors.Join(err, removeTree(dir, func() error { return nil })) }()
			if err = os.MkdirAll(p.snapshots, 0o700); err == nil {
				err = copyData(p.data, dir, step)
			}
		}
		if err != nil {
			return err
		}
		return s.expose(ctx, v, dir, unix.MS_RDONLY, step, save)
	})
}

// Fetch creates the snapshot that a task names. fetch writes its data to a directory that does not exist yet.
func (s *Storage) Fetch(ctx context.Context, v *object.VolumeSource, t *object.VolumeTask, fetch func(ctx context.Context, to string) error) error {
	return s.withTask(ctx, v, func(ctx context.Context, p place, step stepFunc) error {
		to, err := p.snapshotPath(t.Snapshot)
		if err != nil {
			return err
		}
		if err := p.removeSnapshot(t.Snapshot, step); err != nil { // it may be of another backup
			return err
		}
		scratch := filepath.Join(p.snapshots, partial+partial+"fetched")
		if err := os.MkdirAll(scratch, 0o700); err != nil {
			return err
		}
		install := adopt
		if isSquashed(scratch) {
			local := s.markPath(fetchedDirectory, v)
			if err := errors.Join(os.Remove(scratch), removeTree(local, step), os.MkdirAll(local, 0o700)); err != nil {
				return err
			}
			scratch, install = local, copyTree
		}
		fetchInto := func(ctx context.Context, dir string) error { return fetch(ctx, filepath.Join(dir, "data")) }
		err = requireRoom(scratch, t.Backup.Copy.Size)
		if err == nil && t.Backup.NeedsPod() { // a container writes the files, and has to follow its own links
			err = whileRoom(ctx, scratch, func(ctx context.Context) error {
				return whileAnswering(scratch, step, func() error { return fetchInto(ctx, scratch) })
			})
		} else if err == nil {
			err = s.expose(ctx, v, scratch, 0, step, fetchInto)
		}
		if err == nil {
			err = p.createAtomically(to, func(made string) error {
				fetched := filepath.Join(scratch, "data")
				if is, err := os.Lstat(fetched); err != nil || !is.IsDir() {
					return errors.Join(err, errors.New("the backup does not contain a directory"))
				}
				return install(fetched, made, step)
			})
		}
		return errors.Join(err, removeTree(scratch, func() error { return nil }))
	})
}

// Refill gives a volume that has no data on this node that of a backup, as Fetch gets it. Until it has succeeded,
// Attach refuses the pods that wait for it. Repeating it afterwards changes nothing.
func (s *Storage) Refill(ctx context.Context, v *object.VolumeSource, size object.Bytes, t *object.VolumeTask, fetch func(ctx context.Context, to string) error) error {
	if err := check(v); err != nil {
		return err
	}
	if seen, err := s.seenBefore(v); err != nil || seen {
		return err
	}
	if err := s.Fetch(ctx, v, t, fetch); err != nil {
		return err
	}
	return s.withTask(ctx, v, func(ctx context.Context, _ place, step stepFunc) error {
		p, err := s.attach(ctx, v, size, true)
		if err != nil {
			return err
		}
		from, err := p.snapshotPath(t.Snapshot)
		if err != nil {
			return err
		}
		if p.fixed {
			err = replaceContent(p.data, from, step)
		} else if err = removeTree(p.data, step); err == nil { // it is empty, or left by an attempt that was interrupted
			err = os.Rename(from, p.data)
		}
		if err == nil {
			err = errors.Join(p.removeSnapshot(t.Snapshot, step), flush(p.data))
		}
		if err == nil {
			err = s.markSeen(v)
		}
		if err != nil {
			return err
		}
		return flush(s.knownPath(v)) // without the mark, a repeated task would replace what pods have written
	})
}

// withTask calls f with the location of a volume while no other task runs for it.
func (s *Storage) withTask(ctx context.Context, v *object.VolumeSource, f func(ctx context.Context, p place, step stepFunc) error) error {
	unlock, err := s.lockTasks(ctx, v.ID)
	if err != nil {
		return err
	}
	defer unlock()
	_, err = with(ctx, s, v, false, func(ctx context.Context, p place, step stepFunc) (struct{}, error) {
		if err := p.tidy(step); err != nil {
			return struct{}{}, err
		}
		return struct{}{}, f(ctx, p, step)
	})
	return err
}

// adopt makes a fetched directory the data at another path, and writes it to the disk. On btrfs, data has to be
// a subvolume, into which files cannot be renamed; their copies share the content.
func adopt(from, to string, step stepFunc) error {
	if err := makeData(to); err != nil {
		return err
	}
	if !copiesAtOnce(to) {
		if err := errors.Join(os.Remove(to), os.Rename(from, to)); err != nil {
			return err
		}
		return flush(to)
	}
	src, err := os.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	return copyInto(src, to, step)
}

// flush writes everything on the file system of a path to its disk. Afterwards, the next write to a
// memory-mapped file changes its times again.
func flush(path string) error {
	f, err := openTop(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Syncfs(int(f.Fd()))
}

// markChanged gives a new ctime to the files that have changed since the early pass of a backup began. The second
// pass skips files whose times are as the first one saw them, but a write within one tick of the clock, or to a
// mapped page that is dirty already, leaves the times as they are.
func markChanged(dir string, since time.Time, step stepFunc) error {
	since = since.Add(-time.Second)
	top, err := openTop(dir)
	if err != nil {
		return err
	}
	defer top.Close()
	return walkTree(top, step, func(dir *os.File, name string, s *unix.Stat_t) error {
		if s.Mode&unix.S_IFMT != unix.S_IFREG || time.Unix(s.Ctim.Unix()).Before(since) {
			return nil
		}
		f, err := openIn(dir, name, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		err = retryAsOwner(f, "", func() error { return unix.Fchmod(int(f.Fd()), s.Mode&0o7777) })
		if err != nil && !errors.Is(err, unix.EROFS) { // no pod has written to a read-only mount
			return &fs.PathError{Op: "chmod", Path: f.Name(), Err: err}
		}
		return nil
	})
}
