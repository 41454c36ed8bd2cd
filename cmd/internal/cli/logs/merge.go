package logs

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"slices"
	"time"
)

// logSource is a log whose lines begin with their times.
type logSource struct {
	pod  string
	open func() (io.ReadCloser, error)
	// ended is called after the last line, with nil or the reason why the log could not be read.
	ended func(error)
	at    time.Time // of line; before the log is open, a time that none of its lines precedes

	body io.ReadCloser
	in   *bufio.Reader
	line []byte
}

// advance reads the next line, and reports whether there was one.
func (l *logSource) advance() bool {
	if l.body == nil {
		body, err := l.open()
		if err != nil {
			l.ended(err)
			return false
		}
		l.body, l.in = body, bufio.NewReader(body)
	}
	line, err := l.in.ReadBytes('\n')
	if errors.Is(err, io.EOF) {
		err = nil
	}
	if err != nil || len(line) == 0 {
		l.body.Close()
		l.ended(err)
		return false
	}
	l.line = append(bytes.TrimSuffix(line, []byte("\n")), '\n')
	stamp, _, _ := bytes.Cut(line, []byte(" "))
	if at, err := time.Parse(time.RFC3339Nano, string(stamp)); err == nil {
		l.at = at
	}
	return true
}

// mergeLogs passes the lines of all sources to emit, ordered by time. It opens a log only when its time has come, so the
// number of open streams is that of the pods which ran at once.
func mergeLogs(sources []*logSource, emit func(pod string, line []byte)) {
	byTime := func(a, b *logSource) int { return a.at.Compare(b.at) }
	slices.SortStableFunc(sources, byTime)
	for len(sources) > 0 {
		next, rest := sources[0], sources[1:]
		if next.line != nil {
			emit(next.pod, next.line)
		}
		if !next.advance() {
			sources = rest
			continue
		}
		earlier, _ := slices.BinarySearchFunc(rest, next, byTime)
		copy(sources, rest[:earlier])
		sources[earlier] = next
	}
}
