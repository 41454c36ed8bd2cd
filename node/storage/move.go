package storage

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
)

// A move copies a volume in rounds. In each, the source lists the files that have changed since the last
// complete round, the target marks its copies of them as outdated, and rsync transfers the differences. rsync
// alone would miss a change that leaves the size and the modification time of a file as they are.
//
// Each connection begins with a request of the target in the gob encoding. The source sends answers, of which
// the last one has an error or is marked as the end. The protocol of rsync may follow.

// request asks the source of a move for the list of changes, or for the files.
type request struct {
	Snapshot string // empty for the data itself
	Files    bool
	Since    int64 // the last round that the target has completed; 0 if there is none
}

// answer is a changed file, an error, or the end of the answers.
type answer struct {
	Path    string
	Error   string
	Refused bool // repeating the request would not help
	End     bool
	Summary summary
}

// summary describes the directory whose changes were listed.
type summary struct {
	Round     int64
	Missing   bool // no pod has created the volume yet
	Sparse    bool // it has files with holes
	Used      object.Bytes
	Changed   object.Bytes
	Snapshots []object.SnapshotOfData
}

// buffered is a connection from which a gob decoder reads no more than its messages.
type buffered struct {
	*bufio.Reader
	io.WriteCloser
}

func newBuffered(conn io.ReadWriteCloser) buffered { return buffered{bufio.NewReader(conn), conn} }

// refusal returns an error that ends a move at once. After others, the round is repeated.
func refusal(format string, args ...any) error {
	return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf(format, args...)}
}

// The directories of the marks that moves leave in the node's own directory, by the IDs of volumes.
const (
	partialDirectory = ".partial" // the data is an unfinished copy; the mark has its source
	handedDirectory  = ".handed"  // the data was handed over to another place; the mark has its source at that time
)

func (s *Storage) markPath(directory string, v *object.VolumeSource) string {
	return filepath.Join(s.own, directory, v.ID)
}

// writeMark stores a mark so that it survives a power failure.
func (s *Storage) writeMark(directory string, v *object.VolumeSource) error {
	text, err := v.Text()
	if err != nil {
		return err
	}
	return s.writeMarkText(directory, v, text)
}

func (s *Storage) writeMarkText(directory string, v *object.VolumeSource, text string) error {
	if err := os.MkdirAll(filepath.Join(s.own, directory), 0o700); err != nil {
		return err
	}
	if err := durable.Replace(s.markPath(directory, v), []byte(text)); err != nil {
		return err
	}
	return syncFile(s.own)
}

func (s *Storage) removeMark(directory string, v *object.VolumeSource) error {
	if err := os.Remove(s.markPath(directory, v)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// isPartial reports whether the data is the unfinished copy of a move.
func (s *Storage) isPartial(v *object.VolumeSource) (bool, error) {
	if seen, err := s.seenBefore(v); err != nil || seen {
		return false, err
	}
	return exists(s.markPath(partialDirectory, v))
}

// checkCurrent returns an error if pods must not use the data, because a move has not completed it or has
// taken it elsewhere. Only masters with an outdated state, or an outdated checkpoint, ask for such data.
// It also returns the error of checkRestored.
func (s *Storage) checkCurrent(v *object.VolumeSource) error {
	if err := s.checkRestored(v); err != nil {
		return err
	}
	if unfinished, err := s.isPartial(v); err != nil {
		return err
	} else if unfinished {
		return errors.New("this node has only an unfinished copy of its data")
	}
	path := s.markPath(handedDirectory, v)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if handed, err := object.ParseVolumeSource(string(text)); err == nil && v.Epoch > handed.Epoch {
		return nil
	}
	const moved = "a move has taken its data to another place, or a restore has replaced it; berth volume list shows that data as found, and berth why volume/NAME shows how to restore it"
	if seen, err := s.seenBefore(v); !seen { // the old copy was purged
		return errors.Join(errors.New(moved), err)
	}
	return fmt.Errorf("%s. To use the outdated copy on this node instead, delete %s", moved, path)
}

// whileAnswering calls f, which runs a program on a directory. A long transfer is no sign that network storage hangs.
func whileAnswering(dir string, step stepFunc, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	alive := time.NewTicker(time.Second)
	defer alive.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-alive.C:
			if unix.Statfs(dir, new(unix.Statfs_t)) == nil {
				_ = step() // f ends with its context
			}
		}
	}
}

// closeWith closes a connection when a context ends. The result closes it at once.
func closeWith(ctx context.Context, conn io.Closer) func() {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // its reader reports the end
	return func() {
		if stop() {
			_ = conn.Close()
		}
	}
}
