package client

import (
	"bufio"
	"bytes"
	"io"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// notedLog reads a log with notes. Read returns only what the program wrote; Berth's notes are
// passed to note when everything before them has been read.
type notedLog struct {
	io.Closer
	in     *bufio.Reader
	note   func(text string)
	within bool // a line has begun
}

func newNotedLog(r io.ReadCloser, note func(string)) *notedLog {
	return &notedLog{Closer: r, in: bufio.NewReaderSize(r, 64<<10), note: note}
}

// Read implements io.Reader.
func (l *notedLog) Read(b []byte) (n int, err error) {
	for n < len(b) && (n == 0 || l.in.Buffered() > 0) {
		if !l.within {
			next, err := l.in.Peek(1)
			if err != nil {
				return n, err
			}
			if next[0] == object.LogNote {
				if n > 0 {
					return n, nil
				}
				text, err := l.in.ReadString('\n')
				if err != nil {
					return 0, err
				}
				if text = strings.TrimSuffix(text[1:], "\n"); text != "" && l.note != nil { // an empty one is a ping
					l.note(text)
				}
				continue
			}
			_, _ = l.in.Discard(1) // it is buffered
			l.within = true
			continue
		}
		if _, err := l.in.Peek(1); err != nil {
			return n, err
		}
		part, _ := l.in.Peek(min(len(b)-n, l.in.Buffered())) // it is buffered
		if i := bytes.IndexByte(part, '\n'); i >= 0 {
			part, l.within = part[:i+1], false
		}
		n += copy(b[n:], part)
		_, _ = l.in.Discard(len(part))
	}
	return n, nil
}
