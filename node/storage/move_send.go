package storage

import (
	"bufio"
	"context"
	"encoding/gob"
	"errors"
	"hash/maphash"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
)

// round is what the source of a move remembers of a list of changes.
type round struct {
	began time.Time
	// directories has the sorted hashes of their paths and inodes. If a directory is renamed, the files in
	// it get other paths, but keep their times.
	directories []uint64
}

// timeSlack covers the coarse clocks of file systems, and writes that were in progress when a round began.
const timeSlack = time.Second

var directorySeed = maphash.MakeSeed()

// Send answers one request of the target of a volume's move, and closes the connection. In the last step of the
// move, it first hands the data over: from then on, only pods of a later epoch can use it.
func (s *Storage) Send(ctx context.Context, x *object.PersistentVolume, raw io.ReadWriteCloser) error {
	defer closeWith(ctx, raw)()
	conn, v := newBuffered(raw), &x.Spec.Source
	var r request
	if err := gob.NewDecoder(io.LimitReader(conn, 4096)).Decode(&r); err != nil { // the target sends no more until it has an answer
		return err
	}
	out := bufio.NewWriter(conn)
	answers := gob.NewEncoder(out)
	var attached atomic.Bool
	_, err := with(ctx, s, v, false, func(ctx context.Context, p place, step stepFunc) (none struct{}, err error) {
		attached.Store(true)
		end, dir := answer{End: true}, p.data
		if r.Snapshot != "" {
			dir, err = p.snapshotPath(r.Snapshot)
		}
		if err == nil {
			err = s.prepareSending(x)
		}
		if err == nil && !r.Files {
			end.Summary, err = s.listChanges(x, p, dir, r.Since, step, func(path string) error { return answers.Encode(answer{Path: path}) })
		}
		if err != nil {
			end.Error, end.Refused = err.Error(), object.IsCode(err, object.CodeInvalid)
		}
		if err := errors.Join(err, answers.Encode(end), out.Flush()); err != nil || !r.Files {
			return none, err
		}
		return none, whileAnswering(dir, step, func() error { return serveDirectory(ctx, conn, dir, s.own) })
	})
	if err != nil && !attached.Load() {
		return errors.Join(err, gob.NewEncoder(conn).Encode(answer{Error: err.Error()}))
	}
	return err
}

// prepareSending returns an error if the data cannot be sent now.
func (s *Storage) prepareSending(x *object.PersistentVolume) error {
	v := &x.Spec.Source
	if _, err := findRsync(); err != nil {
		return err
	}
	if x.Spec.Move.Phase != object.MoveFinishing {
		if err := s.checkCurrent(v); err != nil { // the move would make an outdated copy the current one
			return refusal("%v", err)
		}
		return os.MkdirAll(s.own, 0o700)
	}
	if s.checkCurrent(v) == nil {
		if err := s.writeMark(handedDirectory, v); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for user := range s.held[v.ID].users {
		if !strings.HasPrefix(user, ownWork) {
			return errors.New("a pod still uses the volume")
		}
	}
	return nil
}

// listChanges calls changed for each file in dir that may have changed since an earlier round began. If
// that round is not known, these are all files.
func (s *Storage) listChanges(x *object.PersistentVolume, p place, dir string, since int64, step stepFunc, changed func(path string) error) (summary, error) {
	v := &x.Spec.Source
	top, err := os.Open(dir)
	if errors.Is(err, fs.ErrNotExist) && dir == p.data {
		seen, err := s.seenBefore(v)
		if err != nil {
			return summary{}, err
		}
		if seen || v.Imported || !x.Status.InUse.IsZero() {
			return summary{}, refusal("%v", &missingError{dir})
		}
		snapshots, err := s.snapshotsIn(p, step)
		return summary{Missing: true, Snapshots: snapshots}, err
	} else if err != nil {
		return summary{}, err
	}
	defer top.Close()
	l := lister{step: step, changed: changed, now: &round{began: time.Now()}, links: map[inode]bool{}}
	if dir != p.data {
		err := l.walk(top, "", true)
		return l.summary, err
	}
	if err := s.checkContent(v, p); err != nil {
		return summary{}, refusal("%v", err)
	}
	last := s.findRound(v, since)
	if l.last = last; x.Spec.Move.Phase != object.MoveFinishing {
		// Afterwards, the next write to a memory-mapped file changes its times again.
		if err := whileAnswering(dir, step, func() error { return flush(dir) }); err != nil {
			return summary{}, err
		}
	}
	if err := l.walk(top, "", last == nil); err != nil {
		return summary{}, err
	}
	slices.Sort(l.now.directories)
	s.mu.Lock()
	s.rounds[v.ID] = []*round{last, l.now}
	s.mu.Unlock()
	l.Round = l.now.began.UnixNano()
	l.Snapshots, err = s.snapshotsIn(p, step)
	return l.summary, err
}

// findRound returns an earlier round, or nil if it is unknown or the times of files cannot be compared with it.
func (s *Storage) findRound(v *object.VolumeSource, id int64) *round {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.rounds[v.ID] {
		if r == nil || r.began.UnixNano() != id || v.Remote { // network storage has another clock
			continue
		}
		if now := time.Now(); now.Sub(r.began)-now.Round(0).Sub(r.began) < timeSlack/2 { // the clock was not set back
			return r
		}
	}
	return nil
}

// lister finds the changes of one round.
type lister struct {
	summary
	last, now *round
	links     map[inode]bool
	step      stepFunc
	changed   func(path string) error
}

// walk lists the changed files in a directory, or all of them.
func (l *lister) walk(dir *os.File, prefix string, all bool) error {
	return eachEntry(dir, l.step, func(name string, s *unix.Stat_t) error {
		path := prefix + name
		if s.Mode&unix.S_IFMT == unix.S_IFDIR {
			return l.descend(dir, name, path, all)
		}
		size := object.Bytes(s.Blocks) * 512
		if i := (inode{s.Dev, s.Ino}); s.Nlink > 1 {
			if l.links[i] {
				size = 0
			}
			l.links[i] = true
		}
		l.Used += size
		l.Sparse = l.Sparse || s.Size-s.Blocks*512 >= 4096
		if !all && time.Unix(s.Ctim.Unix()).Before(l.last.began.Add(-timeSlack)) {
			return nil
		}
		l.Changed += size
		return l.changed(path)
	})
}

func (l *lister) descend(dir *os.File, name, path string, all bool) error {
	sub, err := openIn(dir, name, unix.O_DIRECTORY)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) {
		return nil // a pod has just replaced it, which the next round finds
	} else if err != nil {
		return err
	}
	defer sub.Close()
	var s unix.Stat_t
	if err := unix.Fstat(int(sub.Fd()), &s); err != nil {
		return err
	}
	hash := maphash.String(directorySeed, path) ^ maphash.Comparable(directorySeed, s.Ino)
	l.now.directories = append(l.now.directories, hash)
	if !all {
		_, known := slices.BinarySearch(l.last.directories, hash)
		all = !known
	}
	return l.walk(sub, path+"/", all)
}
