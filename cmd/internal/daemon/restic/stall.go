package restic

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// longestStall is how long restic may transfer nothing. A store can answer the probe and still leave other
// requests open, for which restic 0.14 waits forever.
var longestStall = 5 * time.Minute

// stallWatch ends a process that has stopped reading and writing.
type stallWatch struct {
	limit  time.Duration
	idle   func() bool  // see command; may be nil
	output atomic.Int64 // the bytes of its messages, which it also writes while it waits
}

// count returns a writer for the output of the process. w may be nil.
func (s *stallWatch) count(w io.Writer) io.Writer {
	if w == nil {
		return s
	}
	return io.MultiWriter(s, w)
}

func (s *stallWatch) Write(p []byte) (int, error) {
	s.output.Add(int64(len(p)))
	return len(p), nil
}

// watch calls abort if the process stalls before ctx ends.
func (s *stallWatch) watch(ctx context.Context, r Repository, pid int, abort context.CancelCauseFunc) {
	const idleBytes = 64 << 10 // an idle Go program reads and writes a little, too
	for before := int64(-idleBytes); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(s.limit):
		}
		read, written, known := transferred(pid)
		now := read + written - s.output.Load()
		lacksInput := s.idle != nil && s.idle()
		if known && !lacksInput && now-before < idleBytes {
			abort(r.fail(Unreachable, "nothing was transferred for "+object.Duration(s.limit).String()))
		}
		before = now
	}
}
