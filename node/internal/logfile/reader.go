package logfile

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/berthdev/berth/node/runtime/container"
)

// Reader reads the record files of one attempt in order. It returns only complete records.
type Reader struct {
	dir  string
	seq  uint64
	file *os.File
	buf  []byte // read but not returned yet
	gap  bool   // files between the last record and the next one were deleted
}

// NewReader returns a reader for the directory of an attempt.
func NewReader(dir string) *Reader { return &Reader{dir: dir} }

// Close closes the current file.
func (r *Reader) Close() {
	if r.file != nil {
		r.file.Close()
	}
}

// Tail moves to the first of the last n records; 0 is the beginning, negative the end.
func (r *Reader) Tail(n int) error {
	seqs := Numbers(r.dir)
	if n == 0 || len(seqs) == 0 {
		return nil
	}
	for i := len(seqs) - 1; i >= 0; i-- {
		f, err := os.Open(Path(r.dir, seqs[i]))
		if errors.Is(err, fs.ErrNotExist) {
			return nil // rotated just now: begin with the oldest file
		} else if err != nil {
			return err
		}
		offset, found, err := tailOffset(f, max(n, 0))
		if err != nil {
			f.Close()
			return err
		}
		if n -= found; n <= 0 || i == 0 {
			r.Close()
			r.file, r.seq = f, seqs[i]
			_, err := f.Seek(offset, io.SeekStart)
			return err
		}
		f.Close()
	}
	return nil
}

// tailOffset returns the offset of the last n complete records of a file, and how many there are.
func tailOffset(f *os.File, n int) (offset int64, found int, err error) {
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, 0, err
	}
	buf := make([]byte, 64<<10)
	newlines := 0
	for pos := end; pos > 0; {
		size := min(int64(len(buf)), pos)
		pos -= size
		b := buf[:size]
		if _, err := f.ReadAt(b, pos); err != nil {
			return 0, 0, err
		}
		for len(b) > 0 {
			i := bytes.LastIndexByte(b, '\n')
			if i < 0 {
				break
			}
			if newlines == n { // the end of the record before them
				return pos + int64(i) + 1, n, nil
			}
			newlines++
			b = b[:i]
		}
	}
	return 0, newlines, nil
}

// Next returns the next complete record; ok is false if there is none now.
func (r *Reader) Next() (line container.LogLine, ok bool, err error) {
	for {
		if i := bytes.IndexByte(r.buf, '\n'); i >= 0 {
			line, ok = parseRecord(string(r.buf[:i]))
			r.buf = r.buf[i+1:]
			if ok {
				line.Missing, r.gap = r.gap, false
				line.More = bytes.IndexByte(r.buf, '\n') >= 0
				return line, true, nil
			}
			continue // skip damaged data
		}
		// If there is a later file, this one is complete; check before reading.
		later := r.later()
		n, err := r.fill()
		if err != nil {
			return line, false, err
		}
		if n > 0 {
			continue
		}
		if later == 0 {
			return line, false, nil
		}
		f, err := os.Open(Path(r.dir, later))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return line, false, err
		}
		r.Close()
		r.gap = r.gap || r.seq > 0 && later > r.seq+1
		r.file, r.seq, r.buf = f, later, nil
	}
}

func (r *Reader) later() uint64 {
	for _, s := range Numbers(r.dir) {
		if s > r.seq {
			return s
		}
	}
	return 0
}

func (r *Reader) fill() (int, error) {
	if r.file == nil {
		return 0, nil
	}
	b := make([]byte, len(r.buf)+64<<10)
	have := copy(b, r.buf)
	n, err := r.file.Read(b[have:])
	r.buf = b[:have+n]
	if err == io.EOF {
		err = nil
	}
	return n, err
}

func parseRecord(s string) (container.LogLine, bool) {
	stamp, rest, ok1 := strings.Cut(s, " ")
	stream, rest, ok2 := strings.Cut(rest, " ")
	flag, text, ok3 := strings.Cut(rest, " ")
	t, err := time.Parse(time.RFC3339Nano, stamp)
	if !ok1 || !ok2 || !ok3 || err != nil {
		return container.LogLine{}, false
	}
	return container.LogLine{Time: t, Stream: stream, Partial: flag == "P", Text: text}, true
}
