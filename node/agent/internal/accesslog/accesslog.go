// Package accesslog reads the requests of one ingress from the access logs of a node. The agent and its stand-in each
// write a file of JSON lines for all ingresses, which is renamed and compressed when it is full.
package accesslog

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

const (
	agentLog, standInLog = "access", "stand-in"

	// MostTail limits the lines that a query can make the node hold in memory.
	MostTail = 100_000
	// pollPeriod is how often a followed file is checked for new lines.
	pollPeriod = 250 * time.Millisecond
	timeField  = `{"time":"`
)

type lines = iter.Seq[container.LogLine]

// Read yields the lines of an ingress from the files in dir. Of the query it uses Since, Tail and Follow.
func Read(ctx context.Context, dir string, ingress object.Ref, q container.LogQuery) iter.Seq2[container.LogLine, error] {
	return func(yield func(container.LogLine, error) bool) {
		// Clients cannot forge this text, because quotes are escaped within values.
		field := []byte(`,"ingress":"` + ingress.Namespace + "/" + ingress.Name + `"`)
		r := &reader{ctx: ctx, dir: dir, field: field, query: q}
		own, standIn := r.open(agentLog), r.open(standInLog)
		defer own.close()
		defer standIn.close()
		all := merge(r.past(own), r.past(standIn))
		if q.Tail != 0 {
			all = slices.Values(last(all, q.Tail))
		}
		if q.Follow {
			all = concat(all, r.follow(own))
		}
		for line := range all {
			if !yield(line, nil) {
				return
			}
		}
		if r.err != nil {
			yield(container.LogLine{}, r.err)
		}
	}
}

type reader struct {
	ctx   context.Context
	dir   string
	field []byte
	query container.LogQuery
	err   error // the first one; the other files are still read
}

func (r *reader) note(err error) {
	isExpected := errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist)
	if r.err == nil && !isExpected {
		r.err = err
	}
}

// log is a file that is being written, with the rotated files that precede it.
type log struct {
	path    string
	rotated []string // the oldest first, without the extension of compressed files
	file    *os.File // nil if it does not exist yet
	partial []byte   // the start of a line whose end has not been written yet
}

func (r *reader) open(name string) *log {
	l := &log{path: filepath.Join(r.dir, name+".log")}
	entries, err := os.ReadDir(r.dir)
	r.note(err)
	for _, e := range entries {
		plain := strings.TrimSuffix(e.Name(), ".gz")
		isRotated := strings.HasPrefix(plain, name+"-") && strings.HasSuffix(plain, ".log")
		if info, err := e.Info(); isRotated && (err != nil || info.ModTime().After(r.query.Since)) {
			l.rotated = append(l.rotated, filepath.Join(r.dir, plain))
		}
	}
	l.rotated = slices.Compact(l.rotated)
	r.reopen(l)
	return l
}

func (r *reader) reopen(l *log) {
	l.close()
	file, err := os.Open(l.path)
	r.note(err)
	l.file, l.partial = file, nil
}

func (l *log) close() {
	if l.file != nil {
		l.file.Close()
	}
}

// isReplaced reports whether the path leads to another file than the open one.
func (l *log) isReplaced() bool {
	now, err := os.Stat(l.path)
	if err != nil || l.file == nil {
		return err == nil
	}
	open, err := l.file.Stat()
	return err != nil || !os.SameFile(open, now)
}

// past returns the lines that a log has so far. With a tail, it reads only as many files as that needs.
func (r *reader) past(l *log) lines {
	if r.query.Tail == 0 {
		var parts []lines
		for _, path := range l.rotated {
			parts = append(parts, r.rotated(path))
		}
		return concat(append(parts, r.unread(l))...)
	}
	found := last(r.unread(l), r.query.Tail)
	for _, path := range slices.Backward(l.rotated) {
		if missing := r.query.Tail - len(found); missing > 0 {
			found = append(last(r.rotated(path), missing), found...)
		}
	}
	return slices.Values(found)
}

// rotated prefers the plain file, which is deleted only when the compressed one is complete.
func (r *reader) rotated(path string) lines {
	return func(yield func(container.LogLine) bool) {
		if plain, err := os.Open(path); err == nil {
			defer plain.Close()
			r.scan(plain, yield)
			return
		}
		file, err := os.Open(path + ".gz")
		if err != nil {
			r.note(err)
			return
		}
		defer file.Close()
		unpacked, err := gzip.NewReader(file)
		if err != nil {
			r.note(err)
			return
		}
		r.scan(unpacked, yield)
	}
}

func (r *reader) unread(l *log) lines {
	return func(yield func(container.LogLine) bool) {
		if l.file != nil {
			l.partial = r.scan(io.MultiReader(bytes.NewReader(l.partial), l.file), yield)
		}
	}
}

func (r *reader) follow(l *log) lines {
	return func(yield func(container.LogLine) bool) {
		for {
			select {
			case <-r.ctx.Done():
				return
			case <-time.After(pollPeriod):
			}
			replaced := l.isReplaced() // before the last read, which then misses nothing
			for line := range r.unread(l) {
				if !yield(line) {
					return
				}
			}
			if replaced {
				r.reopen(l)
			}
		}
	}
}

// scan yields the selected lines of a stream, and returns an incomplete line at its end.
func (r *reader) scan(in io.Reader, yield func(container.LogLine) bool) (partial []byte) {
	buffered := bufio.NewReaderSize(in, 64<<10)
	for r.ctx.Err() == nil {
		text, err := buffered.ReadBytes('\n')
		if err != nil {
			r.note(err)
			return text
		}
		if line, ok := r.parse(text); ok && !yield(line) {
			break
		}
	}
	return nil
}

func (r *reader) parse(text []byte) (container.LogLine, bool) {
	if !bytes.Contains(text, r.field) {
		return container.LogLine{}, false
	}
	// A full disk or a power cut can leave a part of a line, which may be about another ingress.
	text = text[max(0, bytes.LastIndex(text, []byte(timeField))):]
	stamp, _, _ := bytes.Cut(bytes.TrimPrefix(text, []byte(timeField)), []byte(`"`))
	at, err := time.Parse(time.RFC3339Nano, string(stamp))
	selected := err == nil && !at.Before(r.query.Since) && bytes.Contains(text, r.field)
	return container.LogLine{Time: at, Text: string(text[:len(text)-1])}, selected
}
