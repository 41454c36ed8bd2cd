package storage

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// streamPatience is how long a volume rests for a client that has not begun to read it.
const streamPatience = 30 * time.Second

// stream offers the data of a resting volume to ReadArchive, in place of a snapshot for which there is no room.
type stream struct {
	snapshot string
	done     chan error // gets the result of the reader
}

// offer waits until a client has read the data of a volume as the archive of a snapshot.
func (s *Storage) offer(ctx context.Context, id, snapshot string, step stepFunc) error {
	x := &stream{snapshot: snapshot, done: make(chan error, 1)}
	s.mu.Lock()
	s.streams[id] = x
	s.mu.Unlock()
	patience, alive := time.NewTimer(streamPatience), time.NewTicker(time.Second)
	defer patience.Stop()
	defer alive.Stop()
	for {
		select {
		case err := <-x.done:
			if err != nil {
				return fmt.Errorf("the archive was not sent completely: %w", err)
			}
			return nil
		case <-patience.C:
			if s.takeStream(id, snapshot) != nil {
				return errors.New("there is no room for a copy, and the client has not asked for the archive")
			}
		case <-alive.C: // waiting is no sign that the storage hangs
			if err := step(); err != nil {
				s.takeStream(id, snapshot)
				return err
			}
		case <-ctx.Done():
			s.takeStream(id, snapshot)
			return ctx.Err()
		}
	}
}

// takeStream returns the stream that a task offers under the name of a snapshot, once; nil if there is none.
func (s *Storage) takeStream(id, snapshot string) *stream {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.streams[id]
	if x == nil || x.snapshot != snapshot {
		return nil
	}
	delete(s.streams, id)
	return x
}
