package daemon

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"time"
)

const (
	logQueueSize = 4 << 20         // bytes; further lines are dropped
	logFlushTime = 5 * time.Second // how long an exit waits for a blocked log
)

// LogQueue writes the lines of a log in the background, so that a hung disk or journal blocks no caller.
type LogQueue struct {
	to    io.Writer
	notes *slog.Logger // bypasses the queue

	mu      sync.Mutex
	lines   [][]byte
	size    int
	dropped int
	written chan struct{} // closed when the queue is empty again; nil while it is
}

// NewLogQueue returns a queue that writes to w, and reports dropped lines there in a format of NewLogger.
func NewLogQueue(w io.Writer, format string) *LogQueue {
	return &LogQueue{to: w, notes: NewLogger(w, format, slog.LevelWarn)}
}

// Write queues or drops one line. It never fails.
func (q *LogQueue) Write(line []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.size >= logQueueSize {
		q.dropped++
		return len(line), nil
	}
	q.lines = append(q.lines, bytes.Clone(line))
	q.size += len(line)
	if q.written == nil {
		q.written = make(chan struct{})
		go q.drain()
	}
	return len(line), nil
}

// drain writes until the queue is empty. Each line has its own write, because other processes share the stream.
func (q *LogQueue) drain() {
	for {
		lines, dropped := q.take()
		if len(lines) == 0 {
			return
		}
		for _, line := range lines {
			_, _ = q.to.Write(line) // there is no other place to report the error
		}
		if dropped > 0 {
			q.notes.Warn("log lines were dropped because the output was blocked", "lines", dropped)
		}
	}
}

func (q *LogQueue) take() (lines [][]byte, dropped int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	lines, dropped = q.lines, q.dropped
	q.lines, q.size, q.dropped = nil, 0, 0
	if len(lines) == 0 {
		close(q.written)
		q.written = nil
	}
	return lines, dropped
}

// Flush waits a limited time until all lines are written.
func (q *LogQueue) Flush() {
	q.mu.Lock()
	written := q.written
	q.mu.Unlock()
	if written == nil {
		return
	}
	select {
	case <-written:
	case <-time.After(logFlushTime):
	}
}
