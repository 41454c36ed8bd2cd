package runtime

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"time"
)

const (
	backlogSize = 1 << 20
	// backlogWait is how long a full backlog slows a container down before output is dropped.
	backlogWait = time.Second
)

var errDiskHangs = errors.New("the disk did not respond")

// backlog holds a container's output in memory while the disk is slow. It has one writer and one reader.
type backlog struct {
	filled  chan struct{} // has an element after a write; closed after the last one
	emptied chan struct{} // has an element after a read
	stalled bool          // the writer has waited in vain, and does not wait again until there is room

	mu   sync.Mutex
	data bytes.Buffer
}

func newBacklog() *backlog {
	return &backlog{filled: make(chan struct{}, 1), emptied: make(chan struct{}, 1)}
}

func (b *backlog) Write(p []byte) (int, error) {
	for !b.add(p) {
		if b.stalled {
			return 0, errDiskHangs
		}
		select {
		case <-b.emptied:
		case <-time.After(backlogWait):
			b.stalled = true
		}
	}
	b.stalled = false
	wake(b.filled)
	return len(p), nil
}

func (b *backlog) add(p []byte) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.data.Len() >= backlogSize {
		return false
	}
	b.data.Write(p)
	return true
}

func (b *backlog) close() { close(b.filled) }

func (b *backlog) Read(p []byte) (int, error) {
	for open := true; open; _, open = <-b.filled {
		b.mu.Lock()
		n, _ := b.data.Read(p)
		b.mu.Unlock()
		if n > 0 {
			wake(b.emptied)
			return n, nil
		}
	}
	return 0, io.EOF
}

// wake puts an element into a channel, unless it is full.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
