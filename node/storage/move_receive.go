package storage

import (
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
)

// received is how far the target of a move has come. It is kept in memory only, because the files may have
// lost data in a power failure. Without it, all of them are compared.
type received struct {
	round     int64
	snapshots map[string]time.Time // those that are complete, with the times at which they were taken
}

// outdated is the modification time that makes rsync compare the content of a file.
var outdated = time.Unix(271828182, 0)

// receiver runs one round on the target of a move.
type receiver struct {
	*received
	source   string // the name of its node
	place    place
	last     bool // no pod writes the data any more
	connect  func(context.Context) (io.ReadWriteCloser, error)
	progress func(object.Transfer)
	step     stepFunc
}

// Receive brings the copy of a moving volume up to date. Each connection that connect returns has to lead to Send
// on the source. In the last step of the move, it verifies the copy and releases it for pods; after that, it
// never changes the copy again. An error with object.CodeInvalid means that another attempt would not help.
func (s *Storage) Receive(ctx context.Context, x *object.PersistentVolume, connect func(context.Context) (io.ReadWriteCloser, error), progress func(object.Transfer)) error {
	m := x.Spec.Move
	v := &m.To.Source
	if err := check(v); err != nil {
		return err
	}
	unlock, err := s.lockTasks(ctx, v.ID)
	if err != nil {
		return err
	}
	defer unlock()
	if seen, err := s.seenBefore(v); err != nil || seen {
		return err
	}
	if _, err := findRsync(); err != nil {
		return err
	}
	if begun, err := s.isPartial(v); err != nil {
		return err
	} else if !begun {
		if err := s.writeMark(partialDirectory, v); err != nil {
			return withRoomRefusal(err)
		}
	}
	r := &receiver{received: s.receivedOf(v), source: m.From.Node, last: m.Phase == object.MoveFinishing, connect: connect, progress: progress}
	_, err = with(ctx, s, v, false, func(ctx context.Context, _ place, step stepFunc) (none struct{}, err error) {
		if r.place, err = s.attach(ctx, v, x.Spec.Size, true); err != nil {
			return none, err
		}
		r.step = step
		return none, r.run(ctx)
	})
	if err != nil || !r.last {
		return withRoomRefusal(err)
	}
	if err := s.writeMark(knownDirectory, v); err != nil {
		return err
	}
	return s.forgetMove(v)
}

func (s *Storage) receivedOf(v *object.VolumeSource) *received {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.received[v.ID] == nil {
		s.received[v.ID] = &received{snapshots: map[string]time.Time{}}
	}
	return s.received[v.ID]
}

// forgetMove removes what the node has noted about the transfer of some data.
func (s *Storage) forgetMove(v *object.VolumeSource) error {
	s.mu.Lock()
	delete(s.received, v.ID)
	delete(s.rounds, v.ID)
	s.mu.Unlock()
	return s.removeMark(partialDirectory, v)
}

// withRoomRefusal turns an error that is caused by a full disk into a refusal.
func withRoomRefusal(err error) error {
	if full := new(noRoomError); errors.As(err, &full) || err != nil && strings.Contains(strings.ToLower(err.Error()), syscall.ENOSPC.Error()) {
		return refusal("%v", err)
	}
	return err
}

func (r *receiver) run(ctx context.Context) error {
	p := r.place
	if err := checkOwnership(p.data); err != nil {
		return err
	}
	data, err := r.markChanges(ctx, "", p.data, r.round)
	if err != nil {
		return err
	}
	if r.round == 0 {
		if err := r.requireRoom(&data); err != nil {
			return err
		}
	}
	total := data.Changed
	for _, y := range data.Snapshots {
		if !r.snapshots[y.Name].Equal(y.Time) {
			total += y.Size
		}
	}
	var done atomic.Int64
	connect := r.connect
	r.connect = func(ctx context.Context) (io.ReadWriteCloser, error) {
		conn, err := connect(ctx)
		return &counted{conn, func(n int) {
			r.progress(object.Transfer{Done: min(object.Bytes(done.Add(int64(n))), total), Total: total})
		}}, err
	}
	if err := r.copySnapshots(ctx, data.Snapshots); err != nil { // first, so that the data is as new as it can be
		return err
	}
	if !data.Missing {
		if err := r.copyFiles(ctx, "", p.data, &data, r.last); err != nil {
			return err
		}
	}
	r.round = data.Round
	return nil
}

// checkOwnership returns an error if files in a directory cannot get their owners.
func checkOwnership(dir string) error {
	top, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer top.Close()
	is, err := top.Stat()
	if err != nil || !isNFS(int(top.Fd())) {
		return err
	}
	s := is.Sys().(*syscall.Stat_t)
	if top.Chown(0, 0) != nil {
		return refusal("the NFS server does not let root set the owners of files; export the directory with no_root_squash during the move")
	}
	return top.Chown(int(s.Uid), int(s.Gid))
}

// requireRoom returns an error if what has not been copied yet would fill the disk.
func (r *receiver) requireRoom(data *summary) error {
	need := (&object.VolumeData{Snapshots: data.Snapshots}).Total()
	dirs := []string{r.place.snapshots}
	if !r.place.fixed { // otherwise the data has a file system of its own
		need, dirs = need+data.Used, append(dirs, r.place.data)
	}
	for _, dir := range dirs {
		u, err := measureTree(dir, r.step)
		if err != nil {
			return err
		}
		need -= u.used
	}
	if need <= 0 {
		return nil
	}
	return requireRoom(filepath.Dir(r.place.snapshots), need)
}

// ask sends a request to the source and passes the changed files to each. The caller closes the connection.
func (r *receiver) ask(ctx context.Context, q request, each func(path string) error) (io.ReadWriteCloser, summary, error) {
	raw, err := r.connect(ctx)
	if err != nil {
		return nil, summary{}, err
	}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })() // the decoder reports the end
	conn := newBuffered(raw)
	answers := gob.NewDecoder(conn)
	for err = gob.NewEncoder(conn).Encode(q); err == nil; {
		var a answer
		switch err = answers.Decode(&a); {
		case err != nil:
			err = fmt.Errorf("the connection to node %s broke: %w", r.source, err)
		case a.Refused:
			err = refusal("on node %s: %s", r.source, a.Error)
		case a.Error != "":
			err = fmt.Errorf("on node %s: %s", r.source, a.Error)
		case a.End:
			return conn, a.Summary, nil
		default:
			err = each(a.Path)
		}
	}
	_ = raw.Close() // the first error is the cause
	return nil, summary{}, err
}

// markChanges makes sure that rsync compares the files in dir that have changed on the source since a round.
func (r *receiver) markChanges(ctx context.Context, snapshot, dir string, since int64) (s summary, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return s, err
	}
	defer root.Close()
	err = whileAnswering(dir, r.step, func() error {
		conn, got, err := r.ask(ctx, request{Snapshot: snapshot, Since: since}, func(path string) error { return markOutdated(root, path) })
		if s = got; err == nil {
			_ = conn.Close() // all answers have arrived
		}
		return err
	})
	return s, err
}

func markOutdated(root *os.Root, path string) error {
	is, err := root.Lstat(path)
	switch {
	case errors.Is(err, syscall.EIO):
		return err
	case err != nil || is.IsDir():
		return nil // rsync has to create it, or to replace a file or a link on its path
	case !is.Mode().IsRegular() || is.Sys().(*syscall.Stat_t).Nlink > 1:
		return root.Remove(path) // its other names may belong to another file by now
	}
	return root.Chtimes(path, outdated, outdated)
}

// copyFiles runs rsync, which checks each file that it transfers against a checksum of the source, and writes the
// result to the disk. If the source is at rest, a second run has to find no difference.
func (r *receiver) copyFiles(ctx context.Context, snapshot, dir string, s *summary, atRest bool) error {
	pull := func(options ...string) (out string, err error) {
		conn, _, err := r.ask(ctx, request{Snapshot: snapshot, Files: true}, func(string) error { return nil })
		if err != nil {
			return "", err
		}
		return pullDirectory(ctx, conn, dir, options...)
	}
	var options []string
	if s.Sparse { // it makes rsync slower
		options = append(options, "--sparse")
	}
	return whileAnswering(dir, r.step, func() error {
		stop := keepFlushing(dir)
		_, err := pull(options...)
		if err := stop(); err != nil {
			return err
		}
		if e := new(rsyncError); err != nil && (atRest || !errors.As(err, &e) || e.code != rsyncVanished) {
			return err
		}
		if err := flush(dir); err != nil || !atRest {
			return err
		}
		difference, err := pull("--dry-run", "--itemize-changes")
		if err == nil && difference != "" {
			err = fmt.Errorf("the copy differs from the data: rsync reports %q", difference)
		}
		return err
	})
}

// keepFlushing writes what arrives in a directory to the disk until stop is called, so that the disk works during
// the transfer instead of after it.
func keepFlushing(dir string) (stop func() error) {
	stopped, done := make(chan struct{}), make(chan error, 1)
	go func() {
		tick := time.NewTicker(500 * time.Millisecond)
		defer tick.Stop()
		var err error
		for err == nil {
			select {
			case <-tick.C:
				err = flush(dir)
			case <-stopped:
				done <- nil
				return
			}
		}
		done <- err
	}()
	return func() error {
		close(stopped)
		return <-done
	}
}

// copySnapshots gives the copy the snapshots of the source, with the times at which they were taken.
func (r *receiver) copySnapshots(ctx context.Context, list []object.SnapshotOfData) error {
	p := r.place
	entries, err := os.ReadDir(p.snapshots)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if e.IsDir() && !slices.ContainsFunc(list, func(y object.SnapshotOfData) bool { return y.Name == e.Name() }) {
			if err := removeTree(filepath.Join(p.snapshots, e.Name()), r.step); err != nil {
				return err
			}
		}
	}
	times := map[string]movedSnapshot{}
	for _, y := range list {
		dir, err := p.snapshotPath(y.Name)
		if err == nil && !r.snapshots[y.Name].Equal(y.Time) {
			err = r.copySnapshot(ctx, y.Name, dir)
		}
		if err != nil {
			return fmt.Errorf("snapshot %s: %w", y.Name, err)
		}
		is, err := os.Stat(dir)
		if err != nil {
			return err
		}
		r.snapshots[y.Name], times[y.Name] = y.Time, movedSnapshot{Taken: y.Time, Copied: changed(is)}
	}
	if len(times) == 0 {
		return nil
	}
	text, err := json.Marshal(times)
	if err != nil {
		return err
	}
	return durable.Replace(filepath.Join(p.snapshots, movedTimes), text)
}

func (r *receiver) copySnapshot(ctx context.Context, name, dir string) error {
	if err := os.MkdirAll(r.place.snapshots, 0o700); err != nil {
		return err
	}
	if err := makeData(dir); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	s, err := r.markChanges(ctx, name, dir, 0)
	if err != nil {
		return err
	}
	return r.copyFiles(ctx, name, dir, &s, true)
}

// movedTimes is the file in the directory of snapshots that has a movedSnapshot for each name.
const movedTimes = ".times"

// movedSnapshot says when a snapshot was taken whose directory has the ctime Copied.
type movedSnapshot struct {
	Taken  time.Time `json:"taken"`
	Copied time.Time `json:"copied"`
}

// takenAt returns when a snapshot was taken whose directory has a ctime.
func (p place) takenAt(name string, ctime time.Time) time.Time {
	var times map[string]movedSnapshot
	text, err := os.ReadFile(filepath.Join(p.snapshots, movedTimes))
	if err == nil && json.Unmarshal(text, &times) == nil && times[name].Copied.Equal(ctime) {
		return times[name].Taken
	}
	return ctime
}

// counted is a connection that reports how much is read from it.
type counted struct {
	io.ReadWriteCloser
	add func(n int)
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.ReadWriteCloser.Read(p)
	c.add(n)
	return n, err
}
