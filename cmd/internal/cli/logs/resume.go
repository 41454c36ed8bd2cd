package logs

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// resumePause is the time between attempts to open a log again.
const resumePause = time.Second

// Line is a line of a log.
type Line struct {
	Time time.Time
	Text []byte // with its line break, if it has one
}

// parseLine splits a line that was read with LogOptions.Times.
func parseLine(text []byte) Line {
	stamp, rest, _ := bytes.Cut(text, []byte(" "))
	at, err := time.Parse(time.RFC3339Nano, string(stamp))
	if err != nil {
		return Line{Text: text}
	}
	return Line{at, rest}
}

// position is how far a log has been read. Several lines can have the same time.
type position struct {
	at    time.Time
	lines int // with that time
}

func (p *position) pass(l Line) {
	switch l.Time.Compare(p.at) {
	case 0:
		p.lines++
	case 1:
		*p = position{l.Time, 1}
	}
}

// Opener opens a log.
type Opener func(client.LogOptions) (io.ReadCloser, error)

// Resume follows a log to its end. When the connection breaks, it continues after the last line that it has read.
func Resume(ctx context.Context, open Opener, o client.LogOptions, emit func(Line)) error {
	var p position
	for {
		err := p.follow(open, o, emit)
		if err == nil || isFinal(err) || !pause(ctx, resumePause) {
			return err
		}
	}
}

func isFinal(err error) bool {
	return slices.Contains([]object.Code{object.CodeNotFound, object.CodeInvalid, object.CodeForbidden, object.CodeUnauthorized}, object.CodeOf(err))
}

// follow reads the lines after the position with one request.
func (p *position) follow(open Opener, o client.LogOptions, emit func(Line)) error {
	o.Follow, o.Times = true, true
	seen := *p
	if !seen.at.IsZero() {
		o.From, o.Tail = seen.at, -1
	}
	body, err := open(o)
	if err != nil {
		return err
	}
	defer body.Close()
	in := bufio.NewReader(body)
	for {
		text, err := in.ReadBytes('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return err // the next request repeats an incomplete line
		}
		if len(text) == 0 {
			return nil
		}
		line := parseLine(text)
		if seen.lines > 0 && line.Time.Equal(seen.at) {
			seen.lines--
			continue
		}
		p.pass(line)
		emit(line)
	}
}

// pause waits for a time, and returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
